package zoocfg

import (
	"fmt"
	"strings"
)

const (
	metricsPrefix = "metricsProvider."
	metricsClass  = metricsPrefix + "className"
	metricsHost   = metricsPrefix + "httpHost"
	metricsPort   = metricsPrefix + "httpPort"
)

// adminForMetrics sets listen.admin for a server without the AdminServer. Only that port has Grove's metrics, so it
// takes the address of the Prometheus provider if there is one.
func (t *translation) adminForMetrics(clients []*address) error {
	class, _ := t.get(metricsClass)
	if !strings.HasSuffix(class.value, ".PrometheusMetricsProvider") {
		t.set("listen.admin", "off", "admin.enableServer")
		return nil
	}
	port, told, err := t.port(metricsPort)
	if err != nil {
		return err
	}
	if !told {
		port = 7000
	}
	t.adminAt = &address{host: "127.0.0.1", port: port}
	if host, told := t.take(metricsHost); told {
		if t.adminAt.host, err = listenHost(host); err != nil {
			return err
		}
	}
	enabled, _ := t.get(adminEnabled)
	if t.taken(port, clients) {
		t.adminAt = nil
		t.set("listen.admin", "off", "admin.enableServer")
		t.note(enabled, "listen.admin is off, because this server has another use for port %d of the metrics", port)
		return nil
	}
	t.set("listen.admin", t.adminAt.String(), metricsPort)
	t.note(enabled, "listen.admin stays on for the metrics; it also answers the commands that change nothing, without a login")
	t.note(class, "%s", t.whereMetricsAre())
	return nil
}

// metrics notes where the metrics are, for each key of the provider that has not become a setting.
func (t *translation) metrics() error {
	for _, e := range t.entries {
		_, noted := t.why[e]
		if strings.HasPrefix(e.name, metricsPrefix) && !noted && !t.used[e.name] {
			t.note(e, "left out: %s", t.whereMetricsAre())
		}
	}
	return nil
}

func (t *translation) whereMetricsAre() string {
	if t.adminAt == nil {
		return "there are no metrics while listen.admin is off"
	}
	text := fmt.Sprintf("the metrics are at /metrics of listen.admin, %s", t.adminAt)
	if isLocal(t.adminAt.host) {
		text += ", which only this machine reaches"
	}
	return text
}
