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
// the user. For other callers, and for a host that is no loginChecker, it returns who.
func (p *proof) withLocalCredential(ctx context.Context, host sdk.Host, who []sdk.Identity) ([]sdk.Identity, error) {
	checker, ok := sdk.Capability[loginChecker](host)
	if p.fileUser == nil || !ok {
		return who, nil
	}
	proved := checker.CheckLogin(func() []sdk.Identity { return p.fileUser(ctx) })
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
//
// A host that is no loginChecker ends only what is open at a reload. There callAs checks the password after f, and passes
// the result to discard if the login has ended.
func callAs[T any](ctx context.Context, host sdk.Host, p *proof, who *[]sdk.Identity, discard func(T) error, f func() (T, error)) (none T, _ error) {
	result, err := f()
	if p.fileUser == nil {
		return result, err
	}
	if errors.Is(err, sdk.ErrRevoked) {
		renewed, refusal := p.withLocalCredential(ctx, host, *who)
		if refusal != nil {
			return none, refusal
		}
		*who = renewed
		result, err = f()
	}
	_, checked := sdk.Capability[loginChecker](host)
	if err == nil && !checked && len(p.fileUser(ctx)) == 0 {
		_ = discard(result) // the ended login is the cause
		return none, sdk.ErrRevoked
	}
	return result, err
}
