package metrics

import "github.com/prometheus/client_golang/prometheus"

// Reloads exports the outcome of the last reload of the configuration. The start counts as one that has succeeded.
type Reloads struct{ successful, succeededAt, needRestart prometheus.Gauge }

func newReloads(registry prometheus.Registerer) *Reloads {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		registry.MustRegister(g)
		return g
	}
	r := &Reloads{
		successful:  gauge("grove_config_last_reload_successful", "0 if the last reload of the configuration has failed, otherwise 1."),
		succeededAt: gauge("grove_config_last_reload_success_timestamp_seconds", "Unix time of the last successful reload, or of the start."),
		needRestart: gauge("grove_config_keys_needing_restart", "Changed keys that the last successful reload could not apply."),
	}
	r.Succeeded(0)
	return r
}

// Succeeded records a reload that has applied all changed keys but needRestart of them.
func (r *Reloads) Succeeded(needRestart int) {
	r.needRestart.Set(float64(needRestart))
	r.succeededAt.SetToCurrentTime()
	r.successful.Set(1)
}

// Failed records a reload that has changed nothing.
func (r *Reloads) Failed() { r.successful.Set(0) }
