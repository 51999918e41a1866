package accounts

import (
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// A service account has the name SPACE.NAME, and the owners of that space manage it. They can log in to it, so it must
// never get a permission that they lack. An account that merely has such a name is not a service account.

// maxServiceAccounts is the number of service accounts that a space can have.
const maxServiceAccounts = 100

// spaceOfAccount returns the space of a service account, or nil for any other name.
func (t *Table) spaceOfAccount(name string) *access.Space {
	if a := t.accounts[name]; a != nil {
		return t.spaces.byName[a.Space]
	}
	return nil
}

// ownsAccount reports whether a name is that of a service account in a space that the caller owns.
func (t *Table) ownsAccount(c *access.Caller, name string) bool {
	space := t.spaceOfAccount(name)
	return space != nil && slices.Contains(c.Owns, space.Name)
}

// isOwnersRequest reports whether authorizeService decides about a request.
func (t *Table) isOwnersRequest(c *access.Caller, r *access.Request) bool {
	manages := r.Do == access.ChangeAccount || r.Do == access.RemoveAccount || r.Do == access.AddToken
	return r.Do == access.AddAccount && r.Service || manages && t.ownsAccount(c, r.Name)
}

// authorizeService lets an owner manage a service account. The token of a person is enough, because the user of a provider
// has no other login.
func authorizeService(who []sdk.Identity, c *access.Caller, r *access.Request) *access.Error {
	switch space := spaceOfRole(r.Name); {
	case space == "":
		return invalid(serviceNameRule)
	case c.Token != nil && c.Token.Limit != nil:
		return refused("a token with a limit cannot manage service accounts")
	case !slices.Contains(c.Owns, space):
		return refused("adding the service account %.200q needs the role %.200s or admin", r.Name, access.OwnerRole(space))
	case len(r.Identities)+len(r.RemoveIdentities) > 0:
		return needsAdmin(c, "linking a certificate, a Kerberos name or an address")
	case c.Token != nil && IsService(who) && (r.Password != nil || r.Do == access.AddToken):
		return refused("the token of a service account cannot set passwords or create tokens")
	}
	return nil
}

const serviceNameRule = "the name of a service account is SPACE.NAME, such as shop.web"

// checkService refuses a request for a service account at a feature level that has none, or for an existing account.
func checkService(level feature.Level, r *access.Request) *access.Error {
	switch {
	case !r.Service:
	case !level.Has(feature.ServiceAccounts):
		return invalid("service accounts need feature level %d, which 'grove member upgrade' turns on", feature.ServiceAccounts)
	case r.Do != access.AddAccount || r.Keys != "":
		return invalid("only a new account can become a service account")
	}
	return nil
}

// checkNewService checks the name of a new service account, and that its space has room for it.
func (e *edit) checkNewService(name string) *access.Error {
	space := spaceOfRole(name)
	own := len(e.services[space])
	switch {
	case space == "":
		return invalid(serviceNameRule)
	case e.spaces.byName[space] == nil:
		return missing("space", space)
	case e.accounts[name] != nil:
		return checkPresence(true, true, "account", name)
	case own >= e.serviceLimit(own):
		return invalid("the space %s has %d service accounts, which is the limit", space, own)
	case !e.caller.Admin && tree.NamesUser(e.at.Nodes, name):
		return refused("an ACL already names sasl:%s, so only the role admin can add that account: choose another name", name)
	}
	for root := range e.Keys {
		if e.accounts[access.KeyName(root, name)] != nil {
			return invalid("an etcd user has the name %s: choose another name", name)
		}
	}
	return checkWord("service account, after the space and the dot,", name[len(space)+1:])
}

// serviceLimit returns how many service accounts a space may have, which has some already.
func (t *Table) serviceLimit(own int) int {
	return min(maxServiceAccounts, share(own, len(t.accounts), access.MaxAccounts))
}

// checkServiceRoles refuses a service account any role from outside its space, whoever asks.
func checkServiceRoles(a *account, r *access.Request) *access.Error {
	for _, role := range slices.Concat(r.Roles, r.RemoveRoles) {
		if a.Space != "" && spaceOfRole(role) != a.Space {
			return invalid("the service account %s can have only roles of the space %s, not %.200q", a.Name, a.Space, role)
		}
	}
	return nil
}

// checkServiceStream refuses the stream of a service account any path outside its space.
func (t *Table) checkServiceStream(s *stream) *access.Error {
	space := t.spaceOfAccount(s.Account)
	for _, path := range s.Paths {
		if space != nil && !sdk.Below(path, space.Path) {
			return invalid("the stream of the service account %s cannot have %.300s, which is outside %s", s.Account, path, space.Path)
		}
	}
	return nil
}

// removeServices removes the service accounts of a space.
func (e *edit) removeServices(space string) {
	names := slices.Sorted(maps.Keys(e.services[space]))
	for _, name := range names {
		e.deleteAccount(name)
	}
	if len(names) > 0 {
		e.warn("these service accounts are removed with their tokens and NATS consumers: " + strings.Join(names, ", "))
	}
}

// notByService returns a function like isSuper that ignores the name of a client's service account. An owner has chosen that
// name, and the configuration of another member may mean somebody else by it.
func notByService(who []sdk.Identity, isSuper func(sdk.Identity) bool) func(sdk.Identity) bool {
	return func(id sdk.Identity) bool {
		proves := func(login sdk.Identity) bool { return isOfService(login) && identityOf(AccountOf(login.ID)) == id }
		return isSuper(id) && !slices.ContainsFunc(who, proves)
	}
}
