package admit

import (
	"cmp"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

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
}

// Door judges writes by the rules in force. All methods may be called by many goroutines.
type Door struct {
	cfg     Config
	nodes   Cluster
	rules   atomic.Pointer[ruleset]
	compile sync.WaitGroup // loading and releasing

	forRules, forCandidates chan struct{} // of capacity one: who compiles

	mu         sync.Mutex          // guards all below
	loaded     map[string]*loading // by Rule.key: those of the rules in force, and the candidates
	candidates []string            // keys of loaded rules that are not in force, oldest first
	shut       bool
	ring       denials
}

// ruleset is the rules of one version, in the order they run. It never changes.
type ruleset struct {
	version int64
	rules   []*active
}

// active is a rule in force and its validator on this node.
type active struct {
	*Rule
	*loading
	author  []sdk.Identity // the rule sees only what these may read
	counts  counters
	breaker *breaker
}

// reader is a validator that says itself what it must see besides the write: none, old or tree.
type reader interface{ Reads() string }

// reads returns what the validator sees: what the rule says, or more if the validator needs more.
func (r *active) reads() Reads {
	if r.done() {
		if v, ok := r.validator.(reader); ok && (r.Reads == ReadsNone || Reads(v.Reads()) == ReadsTree) {
			return Reads(v.Reads())
		}
	}
	return cmp.Or(r.Reads, ReadsNone)
}

// New makes a door without rules, version 0.
func New(cfg Config) *Door {
	d := &Door{
		cfg: cfg, loaded: make(map[string]*loading),
		forRules: make(chan struct{}, 1), forCandidates: make(chan struct{}, 1),
	}
	d.nodes = openCluster{cfg.Nodes}
	if cluster, ok := cfg.Nodes.(Cluster); ok {
		d.nodes = cluster
	}
	d.rules.Store(&ruleset{})
	return d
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
	next := &ruleset{version: version}
	keep := make(map[string]*loading)
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, data := range rules {
		rule, err := ParseRule(name, data)
		var l *loading
		switch {
		case err == nil:
			l = d.load(rule, d.forRules)
			keep[rule.key()] = l
		default:
			d.cfg.Logger.Error("cannot read the rule of a validator: install it again, or upgrade this server", "error", err)
			if rule = salvage(name, data); rule == nil {
				continue
			}
			l = broken(err)
		}
		next.rules = append(next.rules, &active{Rule: rule, loading: l, author: author(name), breaker: new(breaker)})
	}
	slices.SortFunc(next.rules, func(a, b *active) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
	})
	d.inherit(next)
	d.rules.Store(next)
	d.candidates = nil
	d.discard(keep)
}

// Judges reports whether a rule in force judges a write or, of a multi, one of its operations.
func (d *Door) Judges(op *sdk.Op) bool {
	return slices.ContainsFunc(d.rules.Load().rules, func(r *active) bool { return r.touches(op) })
}

// JudgesDeletesBelow reports whether a rule in force may judge the delete of a node at or below a path.
func (d *Door) JudgesDeletesBelow(path string) bool {
	return slices.ContainsFunc(d.rules.Load().rules, func(r *active) bool {
		return r.Mode != Off && (len(r.Kinds) == 0 || slices.Contains(r.Kinds, "delete")) && slices.ContainsFunc(r.Paths, func(pattern string) bool {
			fixed, _, _ := strings.Cut(pattern, "*")
			return strings.HasPrefix(fixed, path) || strings.HasPrefix(path, fixed)
		})
	})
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

// inherit carries the counts of rules that go on under their name, and the quarantine of those that have not changed.
// mu is held.
func (d *Door) inherit(next *ruleset) {
	for _, rule := range next.rules {
		for _, old := range d.rules.Load().rules {
			if old.Name == rule.Name {
				rule.counts.add(&old.counts)
				if reflect.DeepEqual(rule.Rule, old.Rule) {
					rule.breaker = old.breaker
				}
			}
		}
	}
}

// Close frees every validator; what is compiling is waited for. A write that is judged after it is refused where a
// rule matches.
func (d *Door) Close() {
	d.mu.Lock()
	d.shut = true
	d.candidates = nil
	d.discard(make(map[string]*loading))
	d.mu.Unlock()
	d.compile.Wait()
}
