package plugins

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.Maintainer = (*limited)(nil)

// maintainer returns the host's sdk.Maintainer, if the plugin has the grant with this word.
func (l *limited) maintainer(word string, granted bool) (sdk.Maintainer, error) {
	host, ok := l.Host.(sdk.Maintainer)
	switch {
	case !ok:
		return nil, fmt.Errorf("maintenance: %w", sdk.CodeUnimplemented)
	case !granted:
		return nil, fmt.Errorf("%s is not granted to this plugin: %w", word, sdk.CodeNoAuth)
	}
	return host, nil
}

// Measure implements sdk.Maintainer. Like the status, it needs no grant.
func (l *limited) Measure(ctx context.Context) (sdk.Measures, error) {
	host, err := l.maintainer("", true)
	if err != nil {
		return sdk.Measures{}, err
	}
	return host.Measure(ctx)
}

// LeaseTTLs implements sdk.Maintainer.
func (l *limited) LeaseTTLs(ctx context.Context) (map[int64]int64, error) {
	host, err := l.maintainer("leases", l.grant.mayLease())
	if err != nil {
		return nil, err
	}
	return host.LeaseTTLs(ctx)
}

// MoveLeader implements sdk.Maintainer. The plugin may name only an operator whom it could open a session for.
func (l *limited) MoveLeader(ctx context.Context, by sdk.Operator, member string) error {
	host, err := l.maintainer("leader", l.grant.leader)
	if err != nil {
		return err
	}
	claimed, err := l.logins.resolve(by.Identities)
	if err == nil {
		err = l.grant.login(claimed.who, claimed.proved)
	}
	if err != nil {
		return err
	}
	who := claimed.who
	if l.name != "" {
		who = append([]sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: l.name}}, who...)
	}
	return host.MoveLeader(ctx, sdk.Operator{Identities: who}, member)
}
