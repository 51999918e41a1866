package server

import (
	"github.com/grove-coordination/grove/cmd/internal/server/ledger"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// newLedger returns a ledger with the uses that the core and the plugins report, and exports its metrics.
func newLedger(opts frontendOptions) *ledger.Ledger {
	l := ledger.New(opts.node)
	l.Add(func() []usage.Use { return core.Uses(opts.node) })
	l.Add(func() (uses []usage.Use) {
		for _, reported := range opts.pluginMetrics() {
			uses = append(uses, usage.FromMetrics(reported)...)
		}
		return uses
	})
	opts.metrics.ObserveUses(l.All)
	return l
}

// reportTo adds the uses of the built-in frontends to a ledger.
func (f *frontends) reportTo(l *ledger.Ledger) {
	for _, frontend := range f.all {
		if meter, ok := frontend.(sdk.Meter); ok {
			l.Add(func() []usage.Use { return usage.FromMetrics(meter.Metrics()) })
		}
	}
}
