package http

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// loginChecker is a host that gives a local credential for a password that a frontend checks, as core.Node does.
type loginChecker interface {
	CheckLogin(check func() []sdk.Identity) []sdk.Identity
}

// withLocalCredential checks the password of a user of Config.Login again, and returns who with a new local credential in
// place of any old one. The host then ends or refuses all that has this credential when a reload or a new account revokes
// the user. For other callers it returns who.
func (p *proof) withLocalCredential(ctx context.Context, host sdk.Host, who []sdk.Identity) ([]sdk.Identity, error) {
	if p.fileUser == nil {
		return who, nil
	}
	var proved []sdk.Identity
	if checker, ok := sdk.Capability[loginChecker](host); ok {
		proved = checker.CheckLogin(func() []sdk.Identity { return p.fileUser(ctx) })
	} else {
		proved = p.fileUser(ctx)
	}
	if len(proved) == 0 {
		return nil, sdk.ErrRevoked
	}
	return withCredentials(slices.DeleteFunc(slices.Clone(who), isLocalCredential), proved), nil
}

// isLocalCredential reports whether an identity is a credential that names no account.
func isLocalCredential(id sdk.Identity) bool {
	return id.Scheme == sdk.SchemeCredential && !strings.Contains(id.ID, "/")
}

// callAs calls f, which uses the identities in who. If a reload has revoked those of a user of Config.Login but has
// left its password, callAs renews them and calls f again.
func callAs[T any](ctx context.Context, host sdk.Host, p *proof, who *[]sdk.Identity, f func() (T, error)) (T, error) {
	result, err := f()
	if p.fileUser == nil || !errors.Is(err, sdk.ErrRevoked) {
		return result, err
	}
	renewed, err := p.withLocalCredential(ctx, host, *who)
	if err != nil {
		return result, err
	}
	*who = renewed
	return f()
}
