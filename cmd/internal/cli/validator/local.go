package validator

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/wasm"
)

// localRule runs a rule in this process, for test, bench, scan, replay and apply.
type localRule struct {
	*rehearse.Rehearsal
	engine *wasm.Engine
}

// openLocal loads a rule. It fails if a server would refuse the rule.
func openLocal(ctx context.Context, cfg rehearse.Config) (*localRule, error) {
	engine, err := newEngine()
	if err != nil {
		return nil, err
	}
	rehearsal, err := rehearse.Open(ctx, engine, cfg)
	if err != nil {
		return nil, errors.Join(err, engine.Close())
	}
	return &localRule{rehearsal, engine}, nil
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

// anywhere returns cfg without its space if the rule has a pattern outside of it. An owner may try such a rule, although it
// cannot install it.
func anywhere(cfg rehearse.Config) rehearse.Config {
	if slices.ContainsFunc(cfg.Rule.Paths, func(pattern string) bool { return !sdk.Below(pattern, cfg.Space.Path) }) {
		cfg.Space = access.Space{}
	}
	return cfg
}

// surroundings returns what the cluster adds to a rule whose name has a prefix: its space, and the user's identities.
func surroundings(ctx context.Context, c *client.Client, prefix string) (rehearse.Config, error) {
	me, err := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil {
		return rehearse.Config{}, err
	}
	cfg := rehearse.Config{Writer: me.Who}
	if prefix == "" {
		return cfg, nil
	}
	name := strings.TrimSuffix(prefix, admit.SpaceMark)
	reply, err := access.Do(ctx, c, access.Request{Do: access.ListSpaces, Name: name})
	switch {
	case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeNoAuth), errors.Is(err, sdk.CodeUnimplemented):
		return cfg, nil // the name is older than spaces, or the user may not see the space
	case err == nil && len(reply.Spaces) == 1:
		cfg.Space = reply.Spaces[0]
	}
	return cfg, err
}
