package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Audience names the readers whose rights a change may affect. At most one field is set. The zero value is all readers.
type Audience struct {
	account string // the readers who have logged in to it
	role    string // the readers who have it
	space   string // the readers of nodes at or below this path
}

func audienceOf(c *Change, outcome *Outcome) Audience {
	switch r := c.Request; {
	case r == nil, len(r.Identities)+len(r.RemoveIdentities) > 0: // a link affects clients without a login too
	case r.Do == access.ChangeAccount, r.Do == access.AddAccount:
		return Audience{account: r.Name}
	case r.Do == access.ChangeRole, r.Do == access.AddRole:
		return Audience{role: r.Name}
	case r.Do == access.AddSpace:
		return Audience{space: outcome.NewSpace}
	}
	return Audience{}
}

// Includes reports whether a reader of some subtrees is in the audience. It looks at the reader's current roles: a reader
// that has lost a role is in the audience of that later change.
func (a Audience) Includes(t *Table, who []sdk.Identity, roots []string) bool {
	switch {
	case a.account != "":
		return LoggedIn(who, a.account) || IsStream(who)
	case a.role != "":
		return slices.ContainsFunc(t.credentialsOf(who), func(c credential) bool { return slices.Contains(t.rolesOf(c), a.role) })
	case a.space != "":
		return sharesNodes(a.space, roots)
	}
	return true
}
