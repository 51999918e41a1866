package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/cmd/internal/access/openid"
)

// ObserveProviders registers the metric of the OpenID Connect providers. It must be called only once.
func (m *Metrics) ObserveProviders(states func() []openid.State) {
	opts := prometheus.GaugeOpts{Name: "grove_oidc_providers_failing", Help: "OpenID Connect providers whose keys the server cannot get."}
	m.Registry.MustRegister(prometheus.NewGaugeFunc(opts, func() (failing float64) {
		for _, state := range states() {
			if state.Problem != "" {
				failing++
			}
		}
		return failing
	}))
}
