package accounts

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
)

// ACLs know an account by its name, and the configuration of a provider knows a role by its name. So what is made again
// under an old name gets what was meant for the old one. The reply warns of that. A warning is no part of the state.

// warn adds a sentence to the warning of the reply.
func (e *edit) warn(text string) {
	e.Reply.Warning = strings.TrimPrefix(e.Reply.Warning+"; "+text, "; ")
}

// warnOfACLs warns if an ACL names an account that is added or removed.
func (e *edit) warnOfACLs(account string, adds bool) {
	switch {
	case !tree.NamesUser(e.at.Nodes, account):
	case adds:
		e.warn("ACLs already name sasl:" + account + ", and the new account gets what they grant")
	default:
		e.warn("ACLs still name sasl:" + account + ", and a later account of that name gets what they grant")
	}
}

// warnOfProviders warns if a provider's token has the name of a new role.
func (e *edit) warnOfProviders(role string) {
	first := ""
	for _, k := range e.tokens {
		if k.External && !k.Revoked && slices.Contains(k.Roles, role) && (first == "" || k.Account < first) {
			first = k.Account
		}
	}
	if first != "" {
		e.warn("oidc.providers already gives the role " + role + " to users such as " + first)
	}
}
