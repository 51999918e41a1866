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

// operator returns the identities of a client, if the plugin could open a session for it.
func (l *limited) operator(ctx context.Context, who []sdk.Identity) ([]sdk.Identity, error) {
	claimed, err := l.logins.resolve(who)
	if err != nil {
		return nil, err
	}
	if err := l.grant.login(claimed.who, claimed.proved); err != nil {
		return nil, err
	}
	return claimed.who, l.strangers.check(ctx, l.grant, claimed)
}

// KeyUsers implements sdk.Maintainer.
func (l *limited) KeyUsers(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity) ([][]byte, error) {
	host, err := l.maintainer("backup with as:keys", l.grant.backup && l.grant.servesKeys(root))
	if err == nil {
		who, err = l.operator(ctx, who)
	}
	if err != nil {
		return nil, err
	}
	return host.KeyUsers(ctx, root, who)
}

// MoveLeader implements sdk.Maintainer.
func (l *limited) MoveLeader(ctx context.Context, by sdk.Operator, member string) error {
	host, err := l.maintainer("leader", l.grant.leader)
	if err != nil {
		return err
	}
	who, err := l.operator(ctx, by.Identities)
	if err != nil {
		return err
	}
	if l.name != "" {
		who = append([]sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: l.name}}, who...)
	}
	return host.MoveLeader(ctx, sdk.Operator{Identities: who}, member)
}
