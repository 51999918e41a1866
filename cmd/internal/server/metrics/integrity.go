package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/core"
)

// ObserveIntegrity registers the metrics of trouble with the files in the data folder. It must be called only once.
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
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_feed_disk_bytes", Help: "Bytes that the change log takes on disk.",
		}, func() float64 { return float64(node.Vitals().FeedDiskBytes) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_feed_disk_failing", Help: "1 while the change log cannot be written to disk.",
		}, func() float64 { return boolValue(node.Vitals().FeedFailure != "") }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "grove_feed_holes_total", Help: "How often the change log on disk began again because it was not written in time.",
		}, func() float64 { return float64(node.Vitals().FeedHoles) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_revisions_disk_bytes", Help: "Bytes that the earlier revisions of etcd's keys and their index take on disk.",
		}, func() float64 { return float64(node.Vitals().KeyHistoryBytes) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_revisions_disk_failing", Help: "1 while the earlier revisions of etcd's keys cannot be written to disk.",
		}, func() float64 { return boolValue(node.Vitals().KeyHistoryFailure != "") }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "grove_revisions_dropped_total", Help: "Revisions of etcd's keys that count as compacted for lack of room.",
		}, func() float64 { return float64(node.Vitals().KeyHistoryDropped) }),
	)
}
