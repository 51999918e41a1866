package doctor

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Accounts holds what a member knows about the accounts of the cluster and the users of its configuration.
type Accounts struct {
	Count  int   `json:"count,omitempty"`
	Admins int   `json:"admins,omitempty"` // who can log in
	Super  bool  `json:"super,omitempty"`  // the configuration has a superuser
	Hidden Users `json:"hidden,omitzero"`  // the users of the configuration that have the name of an account
	Hashed Users `json:"hashed,omitzero"`  // see core.Node.HashedUsers

	ReadableRoot bool `json:"readable_root,omitempty"` // the ACL of / lets everyone read; the last release does not say

	Holders   core.Holders `json:"holders,omitzero"`
	NearLimit []usage.Use  `json:"near_limit,omitzero"`

	Expiring []Token `json:"expiring_tokens,omitempty"` // that the clients of this member use
}

// Users holds the number of some users, and the first of their names.
type Users struct {
	Count int      `json:"count"`
	First []string `json:"first,omitempty"`
}

// SomeUsers counts names, and keeps the first five.
func SomeUsers(names []string) Users {
	if len(names) == 0 {
		return Users{}
	}
	return Users{len(names), names[:min(len(names), 5)]}
}

// String returns the names, and how many are missing.
func (u Users) String() string {
	switch names := strings.Join(u.First, ", "); len(u.First) {
	case 0:
		return fmt.Sprintf("%d of the users", u.Count)
	case u.Count:
		return names
	default:
		return fmt.Sprintf("%s and %d more", names, u.Count-len(u.First))
	}
}

// ReadableRoot is the finding for a cluster with accounts whose root is not closed.
var ReadableRoot = Finding{
	Check: "root", State: Warning, Help: "grove setacl --close-root --dry-run",
	Text: "every account can read /, and the nodes that inherit its ACL",
}

// checkAccounts reports passwords that work longer than their owners expect, and a cluster that nobody can manage. It says
// nothing about a cluster that has neither accounts nor such passwords.
func checkAccounts(found *Findings, probes []Probe) {
	var cluster Accounts
	var uses []usage.Use
	for i := range probes {
		a := &probes[i].Accounts
		if !probes[i].Serving { // it may not have applied its log yet
			continue
		}
		if a.Hidden.Count > 0 {
			found.warn("accounts", "remove them from sasl.users, sasl.users_file and auth.super",
				"%s: accounts hide users of the configuration, whose passwords return if the accounts are removed: %v", probes[i].ID, a.Hidden)
		}
		uses = append(uses, a.NearLimit...)
		cluster.ReadableRoot = cluster.ReadableRoot || a.ReadableRoot
		if a.Holders.Data >= cluster.Holders.Data {
			cluster.Holders = a.Holders
		}
		if a.Hashed.Count > cluster.Hashed.Count {
			cluster.Hashed = a.Hashed
		}
		cluster.Count, cluster.Admins, cluster.Super = max(cluster.Count, a.Count), max(cluster.Admins, a.Admins), cluster.Super || a.Super
	}
	if cluster.Count > 0 && cluster.ReadableRoot {
		*found = append(*found, ReadableRoot)
	}
	checkTokens(found, probes)
	checkUses(found, uses)
	checkLargestSpace(found, cluster.Holders)
	if cluster.Hashed.Count > 0 {
		found.warn("accounts", "replace digest:USER:HASH by sasl:USER with 'grove setacl'",
			"ACLs have the hash of a password, which opens their nodes even after it is replaced: %v", cluster.Hashed)
	}
	switch {
	case cluster.Count == 0:
	case cluster.Admins == 0 && !cluster.Super:
		found.fail("accounts", "grove user recover --help", "no account with the role admin can log in, and auth.super is empty")
	case cluster.Admins == 0:
		found.warn("accounts", "grove user grant NAME admin", "no account with the role admin can log in: only auth.super manages the accounts")
	default:
		found.okIfNone("accounts", "an administrator can log in")
	}
}
