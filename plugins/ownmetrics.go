package plugins

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// CertificateMetric is the metric by which a plugin reports the Unix time at which a client's certificate expires. The
// supervisor does not export it, because its label subject names the client.
const CertificateMetric = "client_certificate_expiry"

// Reported returns the metrics that each plugin has last reported itself, by the plugin's name. They must not be changed.
// Reported adds the uses of those who are near their share of the plugin's sessions and feeds.
func (s *Supervisor) Reported() map[string][]sdk.Metric {
	reported := make(map[string][]sdk.Metric)
	for _, p := range s.list() {
		if meter, ok := p.frontend.(sdk.Meter); ok {
			p.mu.Lock()
			slots := p.slots
			p.mu.Unlock()
			reported[p.spec.Name] = append(slices.Clip(meter.Metrics()), usage.Metrics(slots.nearLimit())...)
		}
	}
	return reported
}

// ownMetrics exports the metrics that the plugins report themselves; see sdk.Meter.
type ownMetrics struct{ supervisor *Supervisor }

// Describe implements prometheus.Collector. It describes nothing, because the names are not known in advance.
func (ownMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. The help text and the type follow from the name, so two plugins cannot disagree
// about them and spoil the whole page.
func (o ownMetrics) Collect(out chan<- prometheus.Metric) {
	for _, p := range o.supervisor.list() {
		meter, ok := p.frontend.(sdk.Meter)
		if !ok {
			continue
		}
		seen := make(map[string]bool) // hiding secrets can make two label sets equal
		for _, m := range meter.Metrics() {
			if usage.IsUse(m) || m.Name == CertificateMetric {
				continue
			}
			labels := prometheus.Labels{"plugin": p.spec.Name}
			for name, value := range m.Labels {
				labels[name] = p.secrets.hide(value)
			}
			kind := prometheus.GaugeValue
			if strings.HasSuffix(m.Name, "_total") {
				kind = prometheus.CounterValue
			}
			key := fmt.Sprintf("%s%q", m.Name, labels)
			desc := prometheus.NewDesc("grove_frontend_"+m.Name, "Reported by a frontend.", nil, labels)
			if metric, err := prometheus.NewConstMetric(desc, kind, m.Value); err == nil && !seen[key] {
				seen[key] = true
				out <- metric
			}
		}
	}
}
