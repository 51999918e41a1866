package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/cmd/internal/system/memlimit"
	"github.com/grove-coordination/grove/core"
)

// memoryMetrics returns the gauges that compare the size of the data with the memory limit.
func memoryMetrics(node *core.Node, memory *memlimit.Watcher) []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	return []prometheus.Collector{
		gauge("grove_memory_limit_bytes", "Memory limit of this server; 0: none.",
			func() float64 { limit, _ := memory.Limit(); return float64(limit) }),
		gauge("grove_memory_data_bytes", "Memory that the data takes.",
			func() float64 { return float64(node.MemoryUse().Data) }),
		gauge("grove_memory_capacity_bytes", "Memory that the data may take, on this server and on every voter; 0: no limit.",
			func() float64 { return float64(node.MemoryUse().Capacity) }),
		gauge("grove_memory_full", "1 while this server accepts only deletes for lack of memory.",
			func() float64 { return boolValue(node.MemoryUse().Full) }),
	}
}
