package accounts

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/access"
)

// Anyone who knows a password can create tokens for its account, so those tokens end with the password. A token that an
// administrator or an owner has created for another account stays.

// isOfCurrentPassword reports whether the token is not bound, and must end with the current password of its account.
// That includes the tokens that an account has created with a certificate below feature level 8, which look the same.
func (k *token) isOfCurrentPassword() bool {
	return k.Parent == "" && !k.WithoutPassword && (k.Own || strings.HasPrefix(k.Comment, access.LoginComment))
}

// usesPassword reports whether the caller has logged in to an account with a password, or with a token from a password.
func (e *edit) usesPassword(name string) bool {
	for _, id := range e.who {
		c := e.credentials[id.ID]
		if c.account == name && c.token != nil && c.token.isOfCurrentPassword() {
			return true
		}
		if slices.ContainsFunc(e.accounts[name].Passwords, func(p Password) bool {
			return p.Credential == id.ID || c.token != nil && p.Credential == c.token.Parent
		}) {
			return true
		}
	}
	return false
}

// endTokensOfPassword makes the password that a request replaces or removes the parent of its tokens, so Table.putAccount
// drops them with that password. It warns of the tokens whose clients cannot just log in again.
func (e *edit) endTokensOfPassword(a *account, r *access.Request) {
	if a == nil || len(a.Passwords) == 0 || r.Password == nil && !r.NoPassword || !e.at.Level.Has(feature.PasswordLogins) {
		return
	}
	var names []string
	for _, id := range slices.Sorted(maps.Keys(e.tokensOf[a.Name])) {
		k := *e.tokens[id]
		if !k.isOfCurrentPassword() {
			continue
		}
		k.Parent, k.Expires = a.Passwords[0].Credential, min(k.Expires, e.at.Time+r.KeepOld)
		e.putToken(&k)
		if !k.isOfLogin() {
			names = append(names, strings.TrimSuffix(fmt.Sprintf("%s (%q)", id, k.Comment), ` ("")`))
		}
	}
	if len(names) > 0 {
		e.warn(fmt.Sprintf("tokens end with the old password, so give their clients new tokens (%d in all): %.600s",
			len(names), strings.Join(names, ", ")))
	}
}
