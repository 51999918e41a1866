package accounts

import (
	"crypto/subtle"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// superByRole is the super identity of an administrator. Its ID lets Apply see that it rests on a role, which may be gone.
var superByRole = sdk.Identity{Scheme: sdk.SchemeSuper, ID: "role"}

// Proves returns the identities of a client that has shown a credential.
func Proves(credential string) []sdk.Identity {
	return []sdk.Identity{identityOf(AccountOf(credential)), {Scheme: sdk.SchemeCredential, ID: credential}}
}

// identityOf returns the identity that a login to an account proves.
func identityOf(account string) sdk.Identity {
	if IsOfKeys(account) {
		return sdk.Identity{Scheme: sdk.SchemeKeys, ID: account}
	}
	return sdk.Identity{Scheme: sdk.SchemeSASL, ID: account}
}

// Passwords returns the passwords of an account, and whether it exists. The list must not be changed.
func (t *Table) Passwords(name string) ([]Password, bool) {
	if a := t.accounts[name]; a != nil {
		return a.Passwords, true
	}
	return nil, false
}

// HasAdminRole reports whether an account exists and has the role admin.
func (t *Table) HasAdminRole(name string) bool {
	a := t.accounts[name]
	return a != nil && slices.Contains(a.Roles, access.AdminRole)
}

// FindToken returns the token with a hash and the ID of its credential, or nil. The token may be revoked or have expired,
// and must not be changed.
func (t *Table) FindToken(hash []byte) (found *access.Token, credential string) {
	if k := t.tokens[access.TokenID(hash)]; k != nil && subtle.ConstantTimeCompare(k.Hash, hash) == 1 {
		return &k.Token, k.credential()
	}
	return nil, ""
}

// Complete returns the identities of a client with all that follows from them: the accounts of its certificates or its
// address, and the super identity. It leaves out what a login has replaced; see oneuser.go. isSuper reports whether the
// server's configuration makes an identity a superuser. A client with a limited token is none.
// The list that Complete gets stays as it is.
func (t *Table) Complete(who []sdk.Identity, isSuper func(sdk.Identity) bool) []sdk.Identity {
	who = slices.Clip(who)
	if t.Changes > 0 {
		who = t.withAccounts(slices.Clip(withoutReplaced(t, withoutOthersCertificates(t, who, isSuper))))
		who = slices.Clip(t.addresses.withAddress(who, isSuper))
		isSuper = notByService(who, notByAddress(who, isSuper))
		if s := t.standing(who); s.limited {
			return slices.DeleteFunc(slices.Clone(who), func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeSuper })
		} else if s.admin && !sdk.IsSuper(who) && !slices.ContainsFunc(who, isSuper) {
			return append(who, superByRole)
		}
	}
	if slices.ContainsFunc(who, isSuper) && !slices.Contains(who, sdk.Super) {
		return append(who, sdk.Super)
	}
	return who
}

// withAccounts adds the credentials of linked identities, and the name of each credential's account.
func (t *Table) withAccounts(who []sdk.Identity) []sdk.Identity {
	for i := 0; i < len(who); i++ {
		if l, ok := t.links[who[i]]; ok && !LoggedIn(who, AccountOf(l.Credential)) {
			who = append(who, sdk.Identity{Scheme: sdk.SchemeCredential, ID: l.Credential})
		}
		if who[i].Scheme != sdk.SchemeCredential {
			continue
		}
		if name := identityOf(AccountOf(who[i].ID)); !slices.Contains(who, name) {
			who = append(who, name)
		}
	}
	return who
}

// LoggedIn reports whether a client has a credential of an account.
func LoggedIn(who []sdk.Identity, account string) bool {
	return slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential && AccountOf(id.ID) == account })
}

// standing sums up the credentials of a client.
type standing struct{ revoked, limited, admin bool }

func (t *Table) standing(who []sdk.Identity) (s standing) {
	for i := range who {
		if who[i].Scheme != sdk.SchemeCredential {
			continue
		}
		c, ok := t.credentials[who[i].ID]
		s.revoked, s.limited = s.revoked || !ok, s.limited || c.limit() != nil
		s.admin = s.admin || ok && slices.Contains(t.rolesOf(c), access.AdminRole)
	}
	return s
}

// Valid reports whether all that a client has got by its logins still holds.
func (t *Table) Valid(who []sdk.Identity) bool {
	s := t.standing(who)
	return !s.revoked && (s.admin || !slices.Contains(who, superByRole))
}

// Current reports whether a client with complete identities would get the same ones if it logged in now.
func (t *Table) Current(who []sdk.Identity) bool {
	return t.Valid(who) && slices.Equal(t.Complete(who, func(sdk.Identity) bool { return false }), who)
}

// LostAccount reports whether a client has logged in to an account that no longer exists.
func (t *Table) LostAccount(who []sdk.Identity, account string) bool {
	return t.accounts[account] == nil && LoggedIn(who, account)
}
