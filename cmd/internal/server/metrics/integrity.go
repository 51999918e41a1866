package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/core"
)

// ObserveIntegrity registers the metrics of damage in the log and the snapshots. It must be called only once.
func (m *Metrics) ObserveIntegrity(node *core.Node) {
	m.Registry.MustRegister(
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "grove_data_damage_total", Help: "How often this server has found damage in its log or its snapshots.",
		}, func() float64 { return float64(node.Integrity().Found) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_data_damage_unrepaired", Help: "Findings of damage that this server has not repaired yet.",
		}, func() float64 { return float64(len(node.Integrity().Unrepaired)) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_last_scrub_timestamp_seconds", Help: "Unix time at which this server last finished checking its log and its snapshots.",
		}, func() float64 { return float64(node.Integrity().Scrubbed.Unix()) }),
	)
}
