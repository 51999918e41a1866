package accounts

import (
	"iter"
	"maps"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/access"
)

// The owner of etcd's users, a provider or a certificate authority can make any number of users. So the limits of a user
// do not bind that owner, and its users also have limits as a group.

// GroupOf returns the prefix that a user or a role shares with all that have the same origin, such as etcd/, x509: or
// PROVIDER:. It returns "" for an account that an administrator has added.
func GroupOf(name string) string {
	if colon := strings.IndexByte(name, ':'); colon >= 0 {
		return name[:colon+1]
	}
	return name[:strings.LastIndexByte(name, '/')+1]
}

// share returns how many entries of a table one owner may have: half of what the others leave. So it never takes the last.
func share(own, total, limit int) int { return max(limit-(total-own), 0) / 2 }

func countGroups(names iter.Seq[string]) map[string]int {
	counts := map[string]int{}
	for name := range names {
		if group := GroupOf(name); group != "" {
			counts[group]++
		}
	}
	return counts
}

// checkNewOfKeys checks the name of a new account or role of keys, and that its root may have one more of a table's entries.
func checkNewOfKeys[T any](level feature.Level, full, kind string, entries map[string]T, limit int) *access.Error {
	root, name, _ := access.SplitKeyName(full)
	switch {
	case name == "" || len(full) > access.MaxName:
		return invalid("a name has 1 to %d bytes with that of the root, and three for each byte that Grove writes as %%XX", access.MaxName)
	case len(entries) < limit/2:
		return nil
	case !level.Has(feature.UserLimits):
		return invalid("the cluster has %d of them, which is the limit for the clients of keys", limit/2)
	}
	own := countGroups(maps.Keys(entries))[GroupOf(full)]
	if own >= share(own, len(entries), limit) {
		return invalid("the keys at %s have %d %s, which is their share of the cluster's %d", root, own, kind, limit)
	}
	return nil
}

// Share says how many entries of one kind an owner has and may have. The name of a group ends with *.
type Share struct {
	Owner        string
	Count, Limit int
}

// Shares lists who has the entries of a table.
type Shares struct{ Accounts, Roles, SpaceAccounts, SpaceRoles, Tokens, TokenBytes []Share }

// SharesOf returns the shares of all users, groups and spaces. It looks at every account and role.
func SharesOf(t *Table) Shares {
	ofGroups := func(counts map[string]int, total, limit int) (list []Share) {
		for group, own := range counts {
			list = append(list, Share{group + "*", own, share(own, total, limit)})
		}
		return list
	}
	all := Shares{
		Accounts: ofGroups(countGroups(maps.Keys(t.accounts)), len(t.accounts), access.MaxAccounts),
		Roles:    ofGroups(countGroups(maps.Keys(t.roles)), len(t.roles), access.MaxRoles),
		Tokens:   ofGroups(t.groupTokens, len(t.tokens), access.MaxTokens),
	}
	tokens := map[string]int{}
	for name, ids := range t.tokensOf {
		tokens[UserOfAccount(t, name)] += len(ids)
	}
	for user, count := range tokens {
		all.Tokens = append(all.Tokens, Share{user, count, access.MaxAccountTokens})
	}
	for space, names := range t.services {
		all.SpaceAccounts = append(all.SpaceAccounts, Share{space, len(names), t.serviceLimit(len(names))})
	}
	for owner, bytes := range t.tokenBytes {
		all.TokenBytes = append(all.TokenBytes, Share{owner, bytes, maxTokenBytes})
	}
	roles := map[string]int{}
	for name := range t.roles {
		roles[spaceOfRole(name)]++
	}
	for space := range t.spaces.byName {
		all.SpaceRoles = append(all.SpaceRoles, Share{space, roles[space], access.MaxSpaceRoles})
	}
	return all
}

// countToken changes the number of tokens of a user's group.
func countToken(t *Table, user string, change int) {
	group := GroupOf(user)
	t.groupTokens[group] += change
	if group == "" || t.groupTokens[group] == 0 {
		delete(t.groupTokens, group)
	}
}
