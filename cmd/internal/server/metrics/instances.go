package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/wasm"
)

// ObserveEngine registers the metrics of the memory that the instances of all modules share. It must be called only once.
func (m *Metrics) ObserveEngine(engine *wasm.Engine) {
	m.Registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_modules_memory_bytes", Help: "Memory of the instances of all modules.",
		}, func() float64 { return float64(engine.MemoryUse().Bytes) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "grove_modules_memory_limit_bytes", Help: "Memory that the instances of all modules may take; 0: no limit.",
		}, func() float64 { return float64(engine.MemoryUse().Limit) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "grove_modules_evictions_total", Help: "Idle instances of modules that were closed to free memory.",
		}, func() float64 { return float64(engine.MemoryUse().Evicted) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "grove_modules_memory_waits_total", Help: "Times that the call of a module has waited for memory.",
		}, func() float64 { return float64(engine.MemoryUse().Waits) }),
	)
}
