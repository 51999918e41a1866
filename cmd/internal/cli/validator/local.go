package validator

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/wasm"
)

// localRule runs a rule in this process, for test, bench, scan, replay and apply.
type localRule struct {
	*rehearse.Rehearsal
	engine   *wasm.Engine
	warnings []string // of the module about its settings
}

// openLocal loads a rule. It fails if a server would refuse the rule.
func openLocal(ctx context.Context, cfg rehearse.Config) (*localRule, error) {
	log := new(startWarnings)
	engine, err := newEngine(log)
	if err != nil {
		return nil, err
	}
	rehearsal, err := rehearse.Open(ctx, engine, cfg)
	if err != nil {
		return nil, errors.Join(err, engine.Close())
	}
	return &localRule{rehearsal, engine, log.end()}, nil
}

func (l *localRule) close() error {
	l.Close()
	return l.engine.Close()
}

// withRule returns cfg with a rule and its module, which may be nil.
func withRule(cfg rehearse.Config, r admit.Rule, m *rules.Module) rehearse.Config {
	cfg.Rule = r
	if m != nil {
		cfg.Code = m.Code
	}
	return cfg
}
