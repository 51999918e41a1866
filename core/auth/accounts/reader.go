package accounts

import (
	"encoding/json"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Reader describes what a login may read, without its password or token. So the permissions of a subscription follow the
// account's roles while no client is connected, and outlast a rotation of the password.
type Reader struct {
	Account  string   `json:"account,omitempty"`
	Limited  bool     `json:"limited,omitempty"`  // the login is a token that may read only below Limit
	Limit    []string `json:"limit,omitempty"`    // sorted
	External bool     `json:"external,omitempty"` // the login is the token of a provider, which has Roles
	Roles    []string `json:"roles,omitempty"`
	Super    bool     `json:"super,omitempty"` // the configuration makes the account a superuser
}

// ReaderOf describes a client with complete identities. It reports false if the client has no account.
func ReaderOf(t *Table, who []sdk.Identity) (Reader, bool) {
	c, found := t.credentials[CredentialOf(who)]
	if !found || c.stream != nil {
		return Reader{}, false
	}
	r := Reader{Account: c.account, Super: slices.Contains(who, sdk.Super)}
	if limit := c.limit(); limit != nil {
		r.Limited = true
		r.Limit = readRoots(limit.Grants)
	}
	if c.token != nil && c.token.External {
		r.External = true
		r.Roles = c.token.Roles
	}
	return r, true
}

// Equal reports whether two readers are the same.
func (r *Reader) Equal(other *Reader) bool {
	return r.Account == other.Account && r.Limited == other.Limited && r.External == other.External && r.Super == other.Super &&
		slices.Equal(r.Limit, other.Limit) && slices.Equal(r.Roles, other.Roles)
}

// Exists reports whether a table has the reader's account. The user of a provider needs no account.
func (r *Reader) Exists(t *Table) bool { return r.External || t.accounts[r.Account] != nil }

// In returns the reader's identities, and a view of a table in which their credential is valid. The view is only for
// reading, and only until the table changes. A reader without an account may read nothing.
func (r *Reader) In(t *Table) (view *Table, who []sdk.Identity) {
	view = new(*t)
	view.credentials = map[string]credential{}
	id := r.Account + "/reader" + suffixFor(t.spaceOfAccount(r.Account) != nil)
	if !r.Exists(t) {
		return view, Proves(id)
	}
	k := &token{Token: access.Token{Account: r.Account, External: r.External, Roles: r.Roles}}
	if r.Limited {
		k.Limit = &access.Limit{Grants: readGrants(r.Limit)}
	}
	view.credentials[id] = newLogin(r.Account, k)
	return view, view.Complete(Proves(id), func(id sdk.Identity) bool { return r.Super && id == identityOf(r.Account) })
}

// Rights returns what roles let the reader do now.
func (r *Reader) Rights(t *Table) sdk.Rights {
	view, who := r.In(t)
	return view.AllRights(who)
}

// AffectedReaders returns a test for the readers whose rights an encoded change may alter, or nil if there are none. Call
// the test before the table applies the change.
func AffectedReaders(t *Table, encoded []byte) func(*Reader) bool {
	var change Change
	if json.Unmarshal(encoded, &change) != nil || change.Request == nil {
		return nil
	}
	request := change.Request
	all := func(*Reader) bool { return true }
	switch request.Do {
	case access.AddToken, access.RevokeToken, access.AddAccount, access.RemoveAccount, access.ChangeSpace,
		access.SetStream, access.AddStream, access.ExtendStream, access.RemoveStream:
		return nil
	case access.ChangeAccount:
		if len(request.Roles)+len(request.RemoveRoles) == 0 {
			return nil
		}
		if request.Keys != "" || request.Name == "" {
			return all
		}
		return func(r *Reader) bool { return r.Account == request.Name }
	case access.AddRole, access.ChangeRole, access.RemoveRole:
		if request.Keys != "" {
			return all
		}
		return func(r *Reader) bool {
			a := t.accounts[r.Account]
			return slices.Contains(r.Roles, request.Name) || a != nil && slices.Contains(a.Roles, request.Name)
		}
	}
	return all
}

// ManagesReadersOf returns a test for the accounts whose subscriptions a client may list and change.
func ManagesReadersOf(t *Table, who []sdk.Identity) func(account string) bool {
	caller := t.Caller(who)
	return func(account string) bool { return t.managesStreams(&caller, account) }
}
