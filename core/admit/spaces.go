package admit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// SpaceMark stands between the name of a space and the rest, in the name of a rule or a module that belongs to the space.
const SpaceMark = accounts.SpaceMark

// The most that the rule of a space may ask for. The memory is also its default.
const (
	maxSpaceFuel   = 100_000_000
	maxSpaceMemory = 64 << 20
)

// maxSpaceReadFuel is the most that reads add to the default fuel of a space's module. With it, a module in Go can check
// 10,000 small nodes.
const maxSpaceReadFuel = 500_000_000

// roles is a Cluster that has accounts.
type roles interface {
	// ViewAccounts calls read while the table does not change.
	ViewAccounts(read func(*accounts.Table))
}

// noRoles is a cluster that has never had an account.
type noRoles struct{}

var noAccounts = accounts.New()

func (noRoles) ViewAccounts(read func(*accounts.Table)) { read(noAccounts) }

// mayReadAll reports whether roles, and the limit of a token, let a client read all of some paths.
func (d *Door) mayReadAll(who []sdk.Identity, paths ...string) (may bool) {
	if len(paths) == 0 {
		return true
	}
	d.roles.ViewAccounts(func(t *accounts.Table) { may = readsAll(t, who, paths) })
	return may
}

func readsAll(t *accounts.Table, who []sdk.Identity, paths []string) bool {
	return !slices.ContainsFunc(paths, func(path string) bool {
		most, _ := t.Rights(who, path)
		return most&sdk.PermRead == 0
	})
}

// effectiveACL returns tree.EffectiveACL. It takes the lock of the state only for an ACL that roles may change.
func effectiveACL(r roles, acl []sdk.ACL, path string) []sdk.ACL {
	if !tree.NamesKeyClients(acl) {
		return acl
	}
	var effective []sdk.ACL
	r.ViewAccounts(func(t *accounts.Table) { effective = tree.EffectiveACL(t, acl, path) })
	return effective
}

// stable returns the identities that a validator sees. They do not say which password or token the client has used.
func stable(who []sdk.Identity) []sdk.Identity {
	if who = tree.WithoutListedMarks(who); tree.IsAnonymousKeyClient(who) {
		who = tree.Without(who, sdk.Anyone)
	}
	isCredential := func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential }
	if !slices.ContainsFunc(who, isCredential) {
		return who
	}
	list := slices.DeleteFunc(slices.Clone(who), func(id sdk.Identity) bool { return isCredential(id) || id.Scheme == sdk.SchemeSuper })
	if sdk.IsSuper(who) {
		list = append(list, sdk.Super)
	}
	return list
}

// sight decides what one rule sees while it judges one write.
type sight struct {
	roles  roles
	set    *ruleset
	write  *sdk.Op
	within string // the path of the rule's space, or ""
	author *fsm.Author
}

// allows reports whether the rule may see a node. A nil sight allows all.
func (s *sight) allows(path string, acl []sdk.ACL) bool {
	switch {
	case s == nil:
		return true
	case s.within != "" && !sdk.Below(path, s.within):
		return false
	case sdk.IsSuper(s.author.Who):
		return true
	}
	space := s.set.spaces.of(path)
	var sees accounts.Sight
	s.roles.ViewAccounts(func(t *accounts.Table) {
		sees = s.author.Sees(t, path, false)
		if sees == accounts.SeesByACL && tree.PermitsAt(t, acl, s.author.Who, path, sdk.PermRead) {
			sees = accounts.SeesAll // only for an author with a role: the right rules opens no private key
		} else if sees == accounts.SeesNothing && slices.Contains(s.set.touched(s.write, nil), space) {
			sees = s.author.Sees(t, path, true)
		}
	})
	return sees == accounts.SeesAll || sees == accounts.SeesByACL && mayRead(s.author.Who, acl) || sees == accounts.SeesPublic && mayRead(nil, acl)
}

// refusal says why the rule may not see a node.
func (s *sight) refusal(path string) *sdk.Rejection {
	if s.within != "" && !sdk.Below(path, s.within) {
		return refusal("%s: the rule of a space cannot read a node outside %s", excerpt(path), s.within)
	}
	return unreadable(path)
}

// checkReach refuses the rule of a space that matches a path outside it or asks for too much, and any other rule that
// matches a path in a space unless an operator writes it.
func (d *Door) checkReach(set *ruleset, who []sdk.Identity, rule *Rule, creates bool) error {
	var operator, hasAccounts bool
	d.roles.ViewAccounts(func(t *accounts.Table) { operator, hasAccounts = t.HasRight(who, access.RightRules), t.Version() > 0 })
	set.place(rule, operator, who)
	if space, _, marked := strings.Cut(rule.Name, SpaceMark); marked && rule.space == "" && creates && hasAccounts {
		return fmt.Errorf("a name with %q belongs to a space, and there is no space %.200q", SpaceMark, space)
	}
	for _, pattern := range rule.Paths {
		if rule.space != "" && !sdk.Below(pattern, rule.within) {
			return fmt.Errorf("the pattern %.200s must begin with %s, because the rule belongs to the space %s", pattern, rule.within, rule.space)
		}
		if reaches(pattern, rule.skips) {
			return fmt.Errorf("the pattern %.200s reaches into a space, which needs the right rules", pattern)
		}
	}
	if rule.space != "" && rule.Params != "" && !sdk.Below(rule.Params, rule.within) {
		return fmt.Errorf("params: the path must begin with %s, because the rule belongs to the space %s", rule.within, rule.space)
	}
	if rule.space != "" && (rule.Fuel > maxSpaceFuel || rule.Memory > maxSpaceMemory) {
		return fmt.Errorf("the rule of a space can have %d of fuel, and %d bytes of memory", maxSpaceFuel, maxSpaceMemory)
	}
	return nil
}

// reaches reports whether a valid pattern matches a path in one of the spaces.
func reaches(pattern string, spaces spacePaths) bool {
	parts, starts := strings.Split(pattern, "/"), map[int]sdk.Glob{} // the first components of the pattern, by their number
	if deep := slices.Index(parts, "**"); deep >= 0 {
		parts = parts[:deep+1]
	}
	for path := range spaces {
		depth := min(strings.Count(path, "/")+1, len(parts))
		if _, known := starts[depth]; !known {
			starts[depth], _ = sdk.ParseGlob(strings.Join(parts[:depth], "/")) // the start of a valid pattern is one
		}
		if starts[depth].Match(path) {
			return true
		}
	}
	return false
}

// checkCount refuses a write after which a space, or the rest of the cluster, would have too many rules.
func checkCount(set *ruleset, space string, added int) error {
	limit := maxRules
	if space != "" {
		limit = accounts.MaxSpaceRules
	}
	switch {
	case len(set.scopes[space].rules)+added <= limit:
		return nil
	case added > 1:
		return fmt.Errorf("this transaction would make more than %d rules, which is the limit", limit)
	}
	return fmt.Errorf("there are %d rules, which is the limit: remove one first", limit)
}

// take waits until no other validator of a space runs, so that a team's rules use at most one processor of a server. The
// caller then calls leave.
func (s *scope) take(ctx context.Context) error {
	if s.turn == nil {
		return nil
	}
	select {
	case s.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *scope) leave() {
	if s.turn != nil {
		<-s.turn
	}
}
