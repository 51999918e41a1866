package admit

import (
	"cmp"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/admit/denialcount"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// How long a write waits for a validator that is still being compiled on this node. A write that puts a rule into force
// waits until the module is compiled, also on a slow machine. A write that the rule judges waits for less time, and least if
// on_error accepts it.
const (
	checkWait = 10 * time.Minute
	denyWait  = time.Minute
	allowWait = 5 * time.Second
)

// Config is what a Door works with.
type Config struct {
	Engine sdk.Engine // nil: no rule can be installed, and rules that are there fail
	Nodes  Nodes
	Logger *slog.Logger

	Frontends interface{ Of(session int64) string } // returns the plugin of a session, for a denial; may be nil

	Memory interface{ SmallestLimit() int64 } // returns the smallest memory limit of the members, or 0; may be nil

	Unknown *Unknown // points to what a scan does not know about the current write; nil on a server

	// Used learns how much of a limit a validator has used; nil on a server. With a func, Config would not be comparable.
	Used interface {
		NoteUse(unit string, used, limit uint64)
	}
}

// Door judges writes by the rules in force. All methods may be called by many goroutines.
type Door struct {
	cfg     Config
	nodes   Cluster
	roles   roles
	keys    KeyNodes // nil: the tree has none
	rules   atomic.Pointer[ruleset]
	compile sync.WaitGroup // loading and releasing

	shared, ofSpaces slots

	counted *denialcount.Table[Record]

	mu         sync.Mutex          // guards all below
	loaded     map[string]*loading // by Rule.key: those of the rules in force, and the candidates
	candidates map[string][]string // by space: keys of loaded rules that are not in force, oldest first
	shut       bool
	denied     denialLog
}

// slots have capacity one, and say who compiles.
type slots struct{ forRules, forCandidates, forSchemas chan struct{} }

func newSlots() slots {
	return slots{make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)}
}

// slotsOf returns the slots in which a rule is compiled. An operator's rule never waits for that of a team.
func (d *Door) slotsOf(rule *Rule) slots {
	if rule.space != "" {
		return d.ofSpaces
	}
	return d.shared
}

// active is a rule in force and its validator on this node.
type active struct {
	*Rule
	*loading
	loadedAs string     // its key in Door.loaded; "" for a node that is no rule
	zxid     int64      // of its node
	written  int64      // the time of that node's last change
	author   fsm.Author // the rule sees only what the author could read
	counts   counters
	breaker  *breaker
	trouble  *trouble
	weakness func() weakReport // see Rule.firstWeakness
	traits   traits

	definition string // see definitionOf

	ruleMemory func() int64 // see native.Memory
}

// reader is a validator that says itself what it must see besides the write: none, old or tree.
type reader interface{ Reads() string }

// reads returns what the validator sees: what the rule says, or more if the validator needs more.
func (r *active) reads() Reads {
	if r.done() {
		if module, ok := r.validator.(declarer); ok {
			return readsOfModule(r.Reads, module.Declaration())
		}
		if v, ok := r.validator.(reader); ok && (r.Reads == ReadsNone || Reads(v.Reads()) == ReadsTree) {
			return Reads(v.Reads())
		}
	}
	return cmp.Or(r.Reads, ReadsNone)
}

// New makes a door without rules, version 0.
func New(cfg Config) *Door {
	d := &Door{
		cfg: cfg, loaded: make(map[string]*loading), counted: denialcount.New[Record](),
		candidates: make(map[string][]string), shared: newSlots(), ofSpaces: newSlots(), roles: noRoles{},
	}
	d.nodes = openCluster{cfg.Nodes}
	if cluster, ok := cfg.Nodes.(Cluster); ok {
		d.nodes = cluster
	}
	if cluster, ok := cfg.Nodes.(roles); ok {
		d.roles = cluster
	}
	d.keys, _ = cfg.Nodes.(KeyNodes)
	d.rules.Store(newRuleset(0, nil))
	return d
}

// Judges reports whether a rule in force judges a write or, of a multi, one of its operations.
func (d *Door) Judges(op *sdk.Op) bool {
	return slices.ContainsFunc(d.rules.Load().concerning(op), func(r *active) bool { return r.touches(op) })
}

// JudgesDeletesBelow reports whether a rule in force may judge the delete of a node at or below a path.
func (d *Door) JudgesDeletesBelow(path string) bool {
	return slices.ContainsFunc(d.rules.Load().rules, func(r *active) bool {
		return r.hasKind("delete") && r.reaches(path)
	})
}

// JudgesBelow is JudgesDeletesBelow for writes of all kinds.
func (d *Door) JudgesBelow(path string) bool {
	return slices.ContainsFunc(d.rules.Load().rules, func(r *active) bool { return r.reaches(path) })
}

// reaches reports whether the rule may match a node at or below a path.
func (r *active) reaches(path string) bool {
	return r.Mode != Off && !r.excludesSubtree(path) && slices.ContainsFunc(r.Paths, func(pattern string) bool {
		fixed, _, _ := strings.Cut(pattern, "*")
		return (strings.HasPrefix(fixed, path) || strings.HasPrefix(path, fixed)) && !branchesOff(pattern, path)
	})
}

// branchesOff reports whether a path has another name than a pattern at some depth, as /a/b/c has for /a/*/d/*.
func branchesOff(pattern, path string) bool {
	for pattern != "" && path != "" {
		var wanted, name string
		wanted, pattern, _ = strings.Cut(pattern, "/")
		name, path, _ = strings.Cut(path, "/")
		switch {
		case strings.Contains(wanted, "**"):
			return false
		case !strings.Contains(wanted, "*") && wanted != name:
			return true
		}
	}
	return false
}

// Version returns the version of the rules in force, and whether there are any.
func (d *Door) Version() (version int64, some bool) {
	set := d.rules.Load()
	return set.version, len(set.rules) > 0
}

// Failing reports whether a rule in force has no validator here because it did not load; another Update tries again.
func (d *Door) Failing() bool {
	return slices.ContainsFunc(d.rules.Load().rules, func(r *active) bool { return r.failed() })
}

// Close frees every validator; what is compiling is waited for. A write that is judged after it is refused where a
// rule matches.
func (d *Door) Close() {
	d.mu.Lock()
	d.shut = true
	clear(d.candidates)
	d.discard(make(map[string]*loading))
	d.mu.Unlock()
	d.compile.Wait()
}

// ruleNode is the node of a rule.
type ruleNode struct {
	data []byte
	zxid int64 // of its last change, or that of its author

	created int64 // the zxid
	written int64 // the time of its last change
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
		nodes[name] = ruleNode{data, max(stat.Mzxid, author.Mzxid), stat.Czxid, stat.Mtime}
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
	set.place(rule, author.Operator, author.Who)
	r := &active{
		Rule: rule, zxid: node.zxid, author: author, breaker: new(breaker), trouble: new(trouble),
		weakness: rule.firstWeakness(), traits: traitsOf(rule), definition: definitionOf(*rule, node.created),
		ruleMemory: rule.ruleMemory(), written: node.written,
	}
	if err != nil {
		r.loading = broken(err)
	} else {
		r.loading, r.loadedAs = d.load(rule, d.slotsOf(rule).forRules), rule.key()
	}
	rule.inForce = r.loading
	return r
}

// inherit takes over the counts of the rule that had the name before, and its quarantine and trouble if it is the same.
func (r *active) inherit(old *active) {
	if old == nil {
		return
	}
	r.counts.add(&old.counts)
	is, was := *r.Rule, *old.Rule
	is.inForce, was.inForce = nil, nil
	if reflect.DeepEqual(is, was) {
		r.breaker, r.trouble, r.weakness = old.breaker, old.trouble, old.weakness
	}
}

// UpdateWithSpaces is Update for a cluster that has spaces. The map has their names by their paths.
func (d *Door) UpdateWithSpaces(version int64, rules map[string][]byte, spaces map[string]string) {
	nodes := make(map[string]ruleNode)
	for name, data := range rules {
		nodes[name] = ruleNode{data: data, zxid: version}
	}
	d.update(newRuleset(version, spaces), nodes, func(string) fsm.Author {
		return fsm.Author{Who: []sdk.Identity{sdk.Super}, Author: accounts.Author{Operator: true}}
	})
}

// NeedsWhole returns the name of a rule that must see all operations of a write at once, or "" if the rules judge each one
// alone. The write is at or below the paths of some puts and deletes. It also returns the version of the rules.
func NeedsWhole(d *Door, ops []sdk.Op) (rule string, version int64) {
	set := d.rules.Load()
	for _, r := range set.rules {
		judgesDeletes := r.hasKind("delete")
		judges := func(op sdk.Op) bool { return (judgesDeletes || op.Kind == sdk.OpPut) && r.reaches(op.Path) }
		if (r.Module != "" || !r.done() || r.Params != "" || r.reads() == ReadsTree) && slices.ContainsFunc(ops, judges) {
			return r.Name, set.version
		}
	}
	return "", set.version
}
