package admit

import (
	"maps"
	"reflect"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// ruleNode is the node of a rule.
type ruleNode struct {
	data []byte
	zxid int64 // of its last change, or that of its author

	created int64 // the zxid
}

// Update puts the rules of a version into force: rules maps names to the contents of their nodes. Validators that are
// not there yet are compiled in the background. It is called from Apply and by nobody else, and does not wait.
//
// A node that is no rule, because a newer version of Grove wrote it, refuses everything under its paths, if they can
// be read, and else is only logged.
func (d *Door) Update(version int64, rules map[string][]byte) {
	d.UpdateWithAuthors(version, rules, func(string) []sdk.Identity { return []sdk.Identity{sdk.Super} })
}

// UpdateWithAuthors is Update for rules that see only what their authors may read. Author returns the identities for a name.
func (d *Door) UpdateWithAuthors(version int64, rules map[string][]byte, author func(rule string) []sdk.Identity) {
	nodes := make(map[string]ruleNode)
	for name, data := range rules {
		nodes[name] = ruleNode{data: data}
	}
	d.update(newRuleset(version, nil), nodes, func(rule string) fsm.Author {
		return fsm.Author{Who: author(rule), Author: accounts.Author{Operator: true}}
	})
}

// UpdateFrom is Update for the rules, authors and spaces of a state, which the caller holds.
func (d *Door) UpdateFrom(s *fsm.State) {
	nodes, spaces := make(map[string]ruleNode), spacePaths{}
	for _, name := range s.Tree.Children(RulesRoot) {
		data, _, stat, _ := s.Tree.Get(sdk.JoinPath(RulesRoot, name))
		author, _ := s.Tree.Stat(sdk.JoinPath(fsm.AuthorsRoot, name))
		nodes[name] = ruleNode{data, max(stat.Mzxid, author.Mzxid), stat.Czxid}
	}
	for _, space := range s.Accounts.Spaces() {
		spaces[space.Path] = space.Name
	}
	d.update(newRuleset(s.Rules, spaces), nodes, s.Author)
}

// update fills an empty set and puts it into force. While the spaces stay the same, a change in one scope leaves the rules
// and the candidates of the others as they are.
func (d *Door) update(next *ruleset, nodes map[string]ruleNode, author func(rule string) fsm.Author) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before, earlier, keep := d.rules.Load(), make(map[string]*active), make(map[string]*loading)
	for _, rule := range before.rules {
		earlier[rule.Name] = rule
	}
	if len(next.spaces) == 0 || !maps.Equal(next.spaces, before.spaces) {
		before = nil
	}
	for name, node := range nodes {
		rule := earlier[name]
		if before == nil || rule == nil || rule.zxid != node.zxid || rule.failed() {
			if rule = d.activate(next, name, node, author(name)); rule == nil {
				continue
			}
			rule.inherit(earlier[name])
		}
		if next.rules = append(next.rules, rule); rule.loadedAs != "" {
			keep[rule.loadedAs] = rule.loading
		}
	}
	next.arrange(before)
	for space, keys := range d.candidates {
		if before == nil || before.scopes[space] != next.scopes[space] {
			delete(d.candidates, space)
			continue
		}
		for _, key := range keys {
			keep[key] = d.loaded[key]
		}
	}
	d.rules.Store(next)
	d.counted.Prune(next.version, next.definitions())
	d.discard(keep)
}

// activate parses a rule and starts to load its validator. It returns nil for a node without paths. The caller holds mu.
func (d *Door) activate(set *ruleset, name string, node ruleNode, author fsm.Author) *active {
	rule, err := ParseRule(name, node.data)
	if err != nil {
		d.cfg.Logger.Error("cannot read the rule of a validator: install it again, or upgrade this server", "error", err)
		if rule = salvage(name, node.data); rule == nil {
			return nil
		}
	}
	set.place(rule, author.Operator)
	r := &active{
		Rule: rule, zxid: node.zxid, author: author, breaker: new(breaker), trouble: new(trouble),
		weakness: rule.firstWeakness(), traits: traitsOf(rule), definition: definitionOf(*rule, node.created),
	}
	if err != nil {
		r.loading = broken(err)
	} else {
		r.loading, r.loadedAs = d.load(rule, d.slotsOf(rule).forRules), rule.key()
	}
	return r
}

// inherit takes over the counts of the rule that had the name before, and its quarantine and trouble if it is the same.
func (r *active) inherit(old *active) {
	if old == nil {
		return
	}
	r.counts.add(&old.counts)
	if reflect.DeepEqual(r.Rule, old.Rule) {
		r.breaker, r.trouble, r.weakness = old.breaker, old.trouble, old.weakness
	}
}
