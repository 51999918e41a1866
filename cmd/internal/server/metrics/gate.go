package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/core"
)

var (
	gateRequests = prometheus.NewDesc("grove_gate_request_seconds",
		"Time from a request's arrival at the core to its reply; 0 for a read that waits for nothing.", []string{"frontend", "kind"}, nil)
	gateLimited = prometheus.NewDesc("grove_gate_limited_total",
		"Requests that were refused (too_large, forbidden, no_room; refused: by a validator) or slowed (too_fast), and clients that "+
			"were disconnected (stalled, unread, memory).", []string{"frontend", "reason"}, nil)
	gateMemory = prometheus.NewDesc("grove_gate_memory_bytes", "Memory that clients make this server hold.", []string{"use"}, nil)
	gateLimit  = prometheus.NewDesc("grove_gate_memory_limit_bytes", "Limit of the memory that the member holds for all clients.", nil, nil)
)

// gateCollector reads what the gate has counted for each frontend.
type gateCollector struct{ node *core.Node }

// Describe implements prometheus.Collector.
func (gateCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{gateRequests, gateLimited, gateMemory, gateLimit} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c gateCollector) Collect(out chan<- prometheus.Metric) {
	stats := c.node.GateStats()
	for name, f := range stats.Frontends {
		out <- prometheus.MustNewConstHistogram(gateRequests, f.Reads.Count, f.Reads.Sum.Seconds(), bySeconds(f.Reads.Within), name, "read")
		out <- prometheus.MustNewConstHistogram(gateRequests, f.Writes.Count, f.Writes.Sum.Seconds(), bySeconds(f.Writes.Within), name, "write")
		for reason, count := range f.Limited {
			out <- prometheus.MustNewConstMetric(gateLimited, prometheus.CounterValue, float64(count), name, reason)
		}
	}
	for use, bytes := range stats.Memory {
		out <- prometheus.MustNewConstMetric(gateMemory, prometheus.GaugeValue, float64(bytes), use.String())
	}
	out <- prometheus.MustNewConstMetric(gateLimit, prometheus.GaugeValue, float64(stats.MemoryLimit))
}

func bySeconds(within map[time.Duration]uint64) map[float64]uint64 {
	buckets := make(map[float64]uint64, len(within))
	for bound, count := range within {
		buckets[bound.Seconds()] = count
	}
	return buckets
}
