package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/cmd/internal/server/admission"
)

// ObserveAdmission registers the metrics of new connections and of the lack of processor time. It must be called only once.
func (m *Metrics) ObserveAdmission(state func() admission.State) {
	counter := func(name, help string, value func() float64) {
		m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, value))
	}
	gauge := func(name, help string, value func() float64) {
		m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	counter("grove_admission_admitted_total", "New connections that got their turn.",
		func() float64 { return float64(state().Admitted) })
	counter("grove_admission_refused_total", "New connections that were closed for lack of processor time.",
		func() float64 { return float64(state().Refused) })
	counter("grove_admission_abandoned_total", "New connections whose clients had left when their turn came.",
		func() float64 { return float64(state().Abandoned) })
	gauge("grove_admission_waiting", "New connections that wait for their turn.",
		func() float64 { return float64(state().Waiting) })
	gauge("grove_admission_limit", "New connections that the server admits in a second at present.",
		func() float64 { return state().Rate })
	counter("grove_processor_starved_seconds_total", "Seconds in which work waited more than 20 ms for a processor, by samples.",
		func() float64 { return state().Starved.Seconds() })
}
