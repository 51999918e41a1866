package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/system/spool"
)

// ObserveLogs registers the metrics of the server's log and of the audit log. It must be called only once.
func (m *Metrics) ObserveLogs(logs func() doctor.Logs) {
	m.observeLog("server", func() spool.State { return logs().Server })
	m.observeLog("audit", func() spool.State { return logs().Audit })
}

func (m *Metrics) observeLog(name string, state func() spool.State) {
	label := prometheus.Labels{"log": name}
	dropped := prometheus.CounterOpts{Name: "grove_log_dropped_total", Help: "Lines that a log could not take.", ConstLabels: label}
	blocked := prometheus.GaugeOpts{Name: "grove_log_blocked", Help: "1 while a log cannot be written, otherwise 0.", ConstLabels: label}
	m.Registry.MustRegister(
		prometheus.NewCounterFunc(dropped, func() float64 { return float64(state().Dropped) }),
		prometheus.NewGaugeFunc(blocked, func() float64 {
			if state().Problem != "" {
				return 1
			}
			return 0
		}),
	)
}
