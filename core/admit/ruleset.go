package admit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// ruleset is the rules of one version. It never changes.
type ruleset struct {
	version int64
	rules   []*active         // in the order in which they run
	spaces  spacePaths        // of the cluster
	scopes  map[string]*scope // by the name of a space; "" has the rules of no space
}

// scope is the rules of one space, or those of none. The next ruleset has the same scope if none of its rules has changed.
type scope struct {
	path  string // of the space
	rules []*active
	turn  chan struct{} // of capacity one: the validators of a space run one at a time
}

// spacePaths maps the paths of spaces to their names.
type spacePaths map[string]string

// of returns the name of the space that has a path, or "".
func (s spacePaths) of(path string) string {
	for end := 2; len(s) > 0 && end <= min(len(path), access.MaxSpacePath); end++ {
		if end == len(path) || path[end] == '/' {
			if name := s[path[:end]]; name != "" {
				return name
			}
		}
	}
	return ""
}

// newRuleset returns a set without rules.
func newRuleset(version int64, spaces spacePaths) *ruleset {
	set := &ruleset{version: version, spaces: spaces, scopes: map[string]*scope{"": {}}}
	for path, name := range spaces {
		set.scopes[name] = &scope{path: path, turn: make(chan struct{}, 1)}
	}
	return set
}

// arrange sorts the rules and puts them into their scopes. Those of a space run last, so they cannot keep a write from an
// operator's rule. It takes the scopes that have not changed from the set before, which may be nil.
func (set *ruleset) arrange(before *ruleset) {
	slices.SortFunc(set.rules, func(a, b *active) int {
		return cmp.Or(cmp.Compare(a.space, b.space), cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
	})
	for _, rule := range set.rules {
		set.scopes[rule.space].rules = append(set.scopes[rule.space].rules, rule)
	}
	if before == nil {
		return
	}
	for name, old := range before.scopes {
		if set.scopes[name].turn = old.turn; slices.Equal(old.rules, set.scopes[name].rules) {
			set.scopes[name] = old
		}
	}
}

// owner returns the name of the space whose rule or module has a node at a path, or "".
func (set *ruleset) owner(path string) string {
	name, ok := strings.CutPrefix(path, RulesRoot+"/")
	if !ok {
		name, ok = strings.CutPrefix(path, ModuleRoot+"/")
	}
	if space, _, marked := strings.Cut(name, accounts.SpaceMark); ok && marked && set.scopes[space] != nil {
		return space
	}
	return ""
}

// place tells a rule which paths it may judge. Only the rule of an operator judges writes in all spaces.
func (set *ruleset) place(rule *Rule, operator bool, author []sdk.Identity) {
	if rule.space = set.owner(RulesRoot + "/" + rule.Name); rule.space != "" {
		rule.within = set.scopes[rule.space].path
	} else if !operator {
		rule.skips, rule.logins = set.spaces, loginsOf(author)
	}
}

// loginsOf returns the identities that a client has proved, as a text that is never empty.
func loginsOf(who []sdk.Identity) string {
	logins := []string{sdk.Anyone.ID}
	for _, id := range who {
		if id.Scheme == sdk.SchemeSASL || id.Scheme == sdk.SchemeDigest || id.Scheme == "x509" {
			logins = append(logins, id.Scheme+":"+id.ID)
		}
	}
	slices.Sort(logins)
	return fmt.Sprintf("%q", slices.Compact(logins))
}

// touched appends the names of the spaces whose nodes, rules or modules a write changes, each once.
func (set *ruleset) touched(op *sdk.Op, names []string) []string {
	for place := 0; len(set.spaces) > 0 && place < max(len(op.Ops), 1); place++ {
		path := op.Path
		if len(op.Ops) > 0 {
			path = tree.TargetOf(&op.Ops[place])
		} else if op.Mode.Sequential() {
			path = tree.TargetOf(op)
		}
		if name := cmp.Or(set.spaces.of(path), set.owner(path)); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// concerning returns the rules that may judge a write, in their order. The rules of other spaces cost it no time.
func (set *ruleset) concerning(op *sdk.Op) []*active {
	rules := set.scopes[""].rules
	for _, name := range set.touched(op, make([]string, 0, 2)) {
		if own := set.scopes[name].rules; len(rules) == 0 {
			rules = own
		} else {
			rules = append(slices.Clip(rules), own...)
		}
	}
	return rules
}

// sameFor reports whether another set has the same rules for a write.
func (set *ruleset) sameFor(op *sdk.Op, other *ruleset) bool {
	return set == other || !slices.ContainsFunc(set.touched(op, []string{""}), func(name string) bool { return set.scopes[name] != other.scopes[name] })
}
