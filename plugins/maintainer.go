package plugins

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// Measure implements sdk.Host. Like the status, it needs no grant.
func (l *limited) Measure(ctx context.Context) (sdk.Measures, error) {
	return l.Host.Measure(ctx)
}

// LeaseTTLs implements sdk.Host.
func (l *limited) LeaseTTLs(ctx context.Context) (map[int64]int64, error) {
	if !l.grant.mayLease() {
		return nil, notGranted("leases")
	}
	return l.Host.LeaseTTLs(ctx)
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
	return l.strangers.admit(ctx, l.grant, claimed)
}

// KeyUsers implements sdk.Host.
func (l *limited) KeyUsers(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity) ([][]byte, error) {
	if !l.grant.has("backup") || !l.grant.servesKeys(root) {
		return nil, notGranted("backup with as:keys")
	}
	who, err := l.operator(ctx, who)
	if err != nil {
		return nil, err
	}
	return l.Host.KeyUsers(ctx, root, who)
}

// MoveLeader implements sdk.Host.
func (l *limited) MoveLeader(ctx context.Context, by sdk.Operator, member string) error {
	if err := l.grant.need("leader"); err != nil {
		return err
	}
	who, err := l.operator(ctx, by.Identities)
	if err != nil {
		return err
	}
	if l.name != "" {
		who = append([]sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: l.name}}, who...)
	}
	return l.Host.MoveLeader(ctx, sdk.Operator{Identities: who}, member)
}
