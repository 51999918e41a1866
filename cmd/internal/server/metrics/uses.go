package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// maxOwners is how many owners of each resource have series.
const maxOwners = 10

var (
	ownerLabels = []string{"resource", "user", "space"}

	ownerUse   = prometheus.NewDesc("grove_owner_use", "What a user or space has of a resource; only the 10 fullest.", ownerLabels, nil)
	ownerLimit = prometheus.NewDesc("grove_owner_limit", "Limit of a resource for a user or space, if it has a limit.", ownerLabels, nil)
)

// ObserveUses exports the fullest uses of each resource.
func (m *Metrics) ObserveUses(list func() []usage.Use) { m.Registry.MustRegister(&useCollector{list}) }

type useCollector struct{ list func() []usage.Use }

// Describe implements prometheus.Collector.
func (useCollector) Describe(out chan<- *prometheus.Desc) {
	out <- ownerUse
	out <- ownerLimit
}

// Collect implements prometheus.Collector. It leaves out an owner whose name is not UTF-8, which would spoil the page.
func (c useCollector) Collect(out chan<- prometheus.Metric) {
	for _, use := range usage.Fullest(c.list(), maxOwners) {
		labels := []string{string(use.Resource), use.User, use.Space}
		amount, err := prometheus.NewConstMetric(ownerUse, prometheus.GaugeValue, float64(use.Amount), labels...)
		if err != nil {
			continue
		}
		out <- amount
		if use.Limit > 0 {
			out <- prometheus.MustNewConstMetric(ownerLimit, prometheus.GaugeValue, float64(use.Limit), labels...)
		}
	}
}
