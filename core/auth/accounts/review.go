package accounts

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// listOf has, for each action that can have a guard, the list that shows its entry.
var listOf = map[access.Action]access.Action{
	access.ChangeAccount: access.ListAccounts, access.ChangeRole: access.ListRoles, access.ChangeSpace: access.ListSpaces,
	access.RemoveAccount: access.ListAccounts, access.RemoveRole: access.ListRoles, access.RemoveSpace: access.ListSpaces,
}

// answerReview answers access.Review. The caller must see the entry, and for a removal must be allowed to make it.
func (q *query) answerReview(server Server) *access.Error {
	r := &access.Request{Do: access.Action(q.Operation), Name: q.Name}
	if listOf[r.Do] == "" || r.Name == "" {
		return invalid("a review needs a name, and one of the actions %v", slices.Sorted(maps.Keys(listOf)))
	}
	if q.reply = q.Answer(q.nodes, q.who, &access.Request{Do: listOf[r.Do], Name: r.Name}, server); q.reply.Error != "" {
		return nil
	}
	if refusal := q.Authorize(q.who, &q.caller, r); refusal != nil && strings.HasPrefix(q.Operation, "remove-") {
		return refusal
	}
	q.reply.Effects = new(q.effectsOf(q.nodes, &q.caller, r))
	return nil
}

// checkGuard refuses a request whose guard is out of date.
func checkGuard(t *Table, nodes *tree.Tree, c *access.Caller, r *access.Request) *access.Error {
	if r.Guard == "" || r.Guard == t.effectsOf(nodes, c, r).Guard {
		return nil
	}
	return failed(sdk.CodeBadVersion, "%.300q or what depends on it has changed meanwhile: look at it again", r.Name)
}

// effectsOf returns what a request would delete, with the guard. The log has guards, so their input must never change.
func (t *Table) effectsOf(nodes *tree.Tree, c *access.Caller, r *access.Request) (e access.Effects) {
	var entry any
	switch a, role, space := t.accounts[r.Name], t.roles[r.Name], t.spaces.byName[r.Name]; {
	case listOf[r.Do] == access.ListAccounts && a != nil:
		entry = a.shownTo(c)
	case listOf[r.Do] == access.ListRoles && role != nil:
		entry = role
	case listOf[r.Do] == access.ListSpaces && space != nil:
		entry = space
	}
	lost := []string{r.Name}
	if space, found := entry.(*access.Space); found && r.Do == access.RemoveSpace {
		lost = slices.Sorted(slices.Values(t.rolesOfSpace(r.Name)))
		e.Accounts, e.Roles, e.Rules = slices.Sorted(maps.Keys(t.services[r.Name])), lost, childrenWith(nodes, rulesRoot, r.Name+SpaceMark)
		e.Modules = childrenWith(nodes, modulesRoot, r.Name+SpaceMark)
		inside := func(g access.Grant) bool { return sdk.Below(g.Path, space.Path) }
		for _, name := range slices.Sorted(maps.Keys(t.roles)) {
			if spaceOfRole(name) != r.Name && slices.ContainsFunc(t.roles[name].Grants, inside) {
				e.NarrowedRoles = append(e.NarrowedRoles, name)
			}
		}
	}
	if r.Do == access.RemoveSpace || r.Do == access.RemoveRole {
		for name, a := range t.accounts {
			if slices.ContainsFunc(a.Roles, func(role string) bool { return slices.Contains(lost, role) }) && !slices.Contains(e.Accounts, name) {
				e.Holders = append(e.Holders, name)
			}
		}
		slices.Sort(e.Holders)
	}
	d, logins := DependentsOf(t, nil, r), 0
	for _, credential := range d.Credentials() {
		if k := (token{Token: d.Tokens[credential]}); k.isOfLogin() {
			logins++
		} else {
			e.Tokens = append(e.Tokens, k.Token)
		}
	}
	text, _ := json.Marshal([]any{entry, e}) // texts and numbers cannot fail
	e.Guard, e.Logins, e.Streams = fmt.Sprintf("%.16x", sha256.Sum256(text)), logins, d.Streams
	return e
}
