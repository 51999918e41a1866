package admit

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// checkSight refuses a change by a client that may not read what the rule checks. The client would become the rule's
// author, and the rule would then refuse every write.
func (d *Door) checkSight(set *ruleset, who []sdk.Identity, rule *Rule) error {
	at := slices.IndexFunc(set.rules, func(r *active) bool { return r.Name == rule.Name })
	if at < 0 || rule.Mode != Enforce || sdk.IsSuper(who) || !rule.hasKind("create") && !rule.hasKind("set") {
		return nil
	}
	next := fsm.Author{Who: slices.DeleteFunc(slices.Clone(who), func(id sdk.Identity) bool {
		return id.Scheme == sdk.SchemeCredential || id.Scheme == sdk.SchemeSuper
	})}
	d.roles.ViewAccounts(func(t *accounts.Table) {
		if author, ok := t.AuthorOf(who); ok {
			author.Space, author.Written = rule.within, math.MaxInt64
			author.Fix(t)
			next.Author = author
		}
	})
	seesAny := func(author *fsm.Author, paths []string) bool {
		return slices.ContainsFunc(paths, func(path string) bool {
			_, acl := d.nodes.GetWithACL(path)
			s := sight{roles: d.roles, set: set, write: &sdk.Op{Kind: sdk.OpSetData, Path: path}, within: rule.within, author: author}
			return s.allows(path, acl)
		})
	}
	// With new patterns, the refusal would tell the client which private nodes exist.
	installed := append(slices.Clip(set.rules[at].Paths), set.rules[at].ParamsPattern())
	isNew := func(pattern string) bool { return !slices.Contains(installed, pattern) }
	for _, patterns := range [][]string{slices.Clone(rule.Paths), {rule.ParamsPattern()}} {
		paths := d.someNodes(slices.DeleteFunc(patterns, isNew))
		if seesAny(&set.rules[at].author, paths) && !seesAny(&next, paths) {
			return errors.New("it would refuse every write, because a rule has the permissions of the client that changed it last, " +
				"and this login may not read the rule's nodes: use a login that may")
		}
	}
	return nil
}

// maxVisits limits the nodes at which someNodes looks for one pattern.
const maxVisits = 200

// someNodes returns nodes with data that match patterns.
func (d *Door) someNodes(patterns []string) (paths []string) {
	for _, pattern := range patterns {
		glob, err := sdk.ParseGlob(pattern)
		if err != nil {
			continue
		}
		fixed, _, hasWildcard := strings.Cut(pattern, "*")
		todo := []string{fixed}
		if hasWildcard {
			todo[0] = footprint.Parent(fixed)
		}
		for i := 0; i < len(todo); i++ {
			if glob.Match(todo[i]) && !exempt(&sdk.Op{Kind: sdk.OpSetData, Path: todo[i]}) && len(d.nodes.Get(todo[i]).Data) > 0 {
				paths = append(paths, todo[i])
			}
			if !hasWildcard || !matchesBelow(pattern, strings.TrimSuffix(todo[i], "/")) {
				continue
			}
			names, _ := d.nodes.Children(todo[i])
			for _, name := range names[:min(len(names), maxVisits-len(todo))] {
				todo = append(todo, sdk.JoinPath(todo[i], name))
			}
		}
	}
	return paths
}
