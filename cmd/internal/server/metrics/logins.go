package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/cmd/internal/access/logins"
	"github.com/grove-coordination/grove/sdk"
)

var loginFailures = prometheus.NewDesc("grove_"+logins.MetricName, "Logins that have failed.", []string{"frontend", "mechanism"}, nil)

// ObserveLogins registers the count of failed logins. It is the sum of what the server's guard has counted, and of what the
// plugins report under the same name, as the NATS frontend does.
func (m *Metrics) ObserveLogins(guard sdk.Meter, ofPlugins func() map[string][]sdk.Metric) {
	m.Registry.MustRegister(loginCollector{guard, ofPlugins})
}

type loginCollector struct {
	guard     sdk.Meter
	ofPlugins func() map[string][]sdk.Metric
}

// Describe implements prometheus.Collector.
func (loginCollector) Describe(out chan<- *prometheus.Desc) { out <- loginFailures }

// Collect implements prometheus.Collector.
func (c loginCollector) Collect(out chan<- prometheus.Metric) {
	counts := make(map[[2]string]float64)
	for _, m := range c.guard.Metrics() {
		counts[[2]string{m.Labels["frontend"], m.Labels["mechanism"]}] += m.Value
	}
	for plugin, reported := range c.ofPlugins() {
		for _, m := range reported {
			if m.Name == logins.MetricName {
				counts[[2]string{plugin, m.Labels["mechanism"]}] += m.Value
			}
		}
	}
	for labels, count := range counts {
		if metric, err := prometheus.NewConstMetric(loginFailures, prometheus.CounterValue, count, labels[:]...); err == nil {
			out <- metric
		}
	}
}
