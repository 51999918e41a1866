package rehearse

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Cluster answers a user's questions about its identities and spaces.
type Cluster interface {
	rules.Requester
	access.Conn
}

// Surroundings returns what the cluster adds to a rule whose name has a prefix: its space, and the user's identities.
func Surroundings(ctx context.Context, c Cluster, prefix string) (Config, error) {
	me, err := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil {
		return Config{}, err
	}
	cfg := Config{Writer: me.Who}
	if prefix == "" {
		return cfg, nil
	}
	name := strings.TrimSuffix(prefix, admit.SpaceMark)
	reply, err := access.Do(ctx, c, access.Request{Do: access.ListSpaces, Name: name})
	switch {
	case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeNoAuth):
		return cfg, nil // the name is older than spaces, or the user may not see the space
	case err == nil && len(reply.Spaces) == 1:
		cfg.Space = reply.Spaces[0]
	}
	return cfg, err
}

// Anywhere returns cfg without its space if the rule has a pattern outside of it. An owner may try such a rule, although it
// cannot install it.
func Anywhere(cfg Config) Config {
	if slices.ContainsFunc(cfg.Rule.Paths, func(pattern string) bool { return !sdk.Below(pattern, cfg.Space.Path) }) {
		cfg.Space = access.Space{}
	}
	return cfg
}

// Prepare returns cfg with the rule that a server would store for a candidate. Only [Open] checks a module's rule.
func Prepare(ctx context.Context, cfg Config, candidate rules.Candidate) (_ Config, err error) {
	cfg.Rule, err = candidate()
	if err != nil || cfg.Rule.Module != "" {
		return cfg, err
	}
	r, err := Open(ctx, nil, cfg)
	if err == nil {
		r.Close()
	}
	return cfg, err
}
