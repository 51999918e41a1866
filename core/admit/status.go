package admit

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/base/histogram"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// RuleStatus is how a rule does on this node. The counts go on when the rule changes.
type RuleStatus struct {
	Name    string   `json:"name"`
	Kind    string   `json:"kind"` // see Rule.Kind
	Module  string   `json:"module"`
	Paths   []string `json:"paths"`
	Exclude []string `json:"exclude,omitempty"`
	Mode    Mode     `json:"mode"`
	Reads   Reads    `json:"reads"`
	Version int64    `json:"rules_version"` // of the rules in force
	Ready   bool     `json:"ready"`
	Error   string   `json:"error,omitempty"`

	Origin

	HasPrevious bool `json:"has_previous,omitempty"` // it keeps a version for a rollback

	Weak       string `json:"weak,omitempty"`       // how the rule checks less than it seems to
	Upgradable bool   `json:"upgradable,omitempty"` // 'grove validator upgrade NAME' would end that
	Accepted   bool   `json:"accepted,omitempty"`   // the author has accepted that with --allow-weak
	Outdated   string `json:"outdated,omitempty"`   // see Rule.Outdated

	Calls    int64            `json:"calls"`    // writes that it was asked about
	Denied   int64            `json:"denied"`   // that it refused
	Codes    map[string]int64 `json:"codes"`    // that it refused, by what the client was told
	Audited  int64            `json:"audited"`  // that it would have refused, in mode audit
	Warned   int64            `json:"warned"`   // that have succeeded with a warning of it
	Failed   int64            `json:"failed"`   // on which it failed itself
	Bypassed int64            `json:"bypassed"` // operations that it was not asked about, because super wrote

	Nanos    int64     `json:"nanos"`     // that the module took, all calls together
	MaxNanos int64     `json:"max_nanos"` // and the slowest of them
	Times    Histogram `json:"times"`     // of the calls, in nanoseconds
	Fuel     uint64    `json:"fuel"`
	MaxFuel  uint64    `json:"max_fuel"`
	Fuels    Histogram `json:"fuels"`

	Instances int    `json:"instances"` // of the module that are in memory
	Memory    uint64 `json:"memory"`    // bytes that these have

	Quarantined int64       `json:"quarantined,omitempty"` // when it may run again, milliseconds since the Unix epoch; 0: it is not quarantined
	LastFault   string      `json:"last_fault,omitempty"`  // why the module itself failed last
	LastDenial  *sdk.Denial `json:"last_denial,omitempty"` // that it refused, would have refused, or was not asked about

	LastTrace string `json:"last_trace,omitempty"` // the log lines and the panic of LastFault, for those who manage the rule
	Failing   bool   `json:"failing,omitempty"`    // it has failed in the last hour
	NearLimit string `json:"near_limit,omitempty"` // how a write in the last hour came near a limit, or reached it

	rule *Rule
}

// Covers reports whether the rule is meant for a node, whatever its mode and its kinds are.
func (s *RuleStatus) Covers(path string) bool {
	op := &sdk.Op{Kind: sdk.OpSetData, Path: path}
	return s.rule != nil && !exempt(op) && s.rule.covers(op)
}

// sized is a validator that tells how much of it is in memory.
type sized interface {
	Instances() (count int, bytes uint64)
}

// Rules lists the rules in force and how they do here, in the order they run.
func (d *Door) Rules() []RuleStatus { return d.RulesFor([]sdk.Identity{sdk.Super}) }

// RulesFor is Rules without the rules and the reasons that a client with these identities may not see.
func (d *Door) RulesFor(who []sdk.Identity) []RuleStatus {
	list := []RuleStatus{}
	set := d.rules.Load()
	var hasAccounts bool
	d.roles.ViewAccounts(func(t *accounts.Table) { hasAccounts = t.Version() > 0 })
	for _, r := range set.rules {
		if len(set.spaces) > 0 && !d.mayReadAll(who, sdk.JoinPath(RulesRoot, r.Name)) {
			continue
		}
		status, showsPatterns := r.status(time.Now()), d.showsPatterns(r, who)
		if !showsPatterns {
			status.Paths, status.Exclude = []string{}, nil
		}
		if status.Ready {
			if hidden := d.hiddenHash(r); hidden != "" {
				status.Weak, status.Upgradable, status.Accepted = hidden, false, false
			}
		}
		if status.Ready && showsPatterns {
			d.tellOfKeys(r, who, &status)
		}
		if r.space == "" && len(set.spaces) > 0 && !sdk.IsSuper(who) || r.space != "" && !d.mayReadAll(who, r.within) {
			status.LastFault = "" // it may quote the data of a space
		}
		if hasAccounts && !slices.ContainsFunc(who, isProved) {
			status.InstalledBy = "" // a stranger learns no names of accounts
		}
		if fault := r.trouble.fault.Load(); fault != nil {
			status.LastTrace = d.traceFor(fault, who)
			if !d.maySee(fault, who) || !d.showsPath(fault, who) {
				status.LastFault = "" // it may quote a private node
			}
		}
		status.Version, status.rule = set.version, r.Rule
		if last := r.counts.last.Load(); last != nil {
			if shown := d.Show([]Record{*last}, who); len(shown) > 0 {
				status.LastDenial = &shown[0]
			}
		}
		list = append(list, status)
	}
	return list
}

// showsPatterns reports whether a client may read the node of a rule, or manages all rules. Patterns can name private nodes.
func (d *Door) showsPatterns(r *active, who []sdk.Identity) (shows bool) {
	if sdk.IsSuper(who) || r.space != "" { // RulesFor has checked the roles in that space
		return true
	}
	path := sdk.JoinPath(RulesRoot, r.Name)
	_, acl := d.nodes.GetWithACL(path)
	d.roles.ViewAccounts(func(t *accounts.Table) {
		shows = t.Permits(acl, who, path, sdk.PermRead) || t.HasRight(who, access.RightRules)
	})
	return shows
}

// isProved reports whether a client has an identity only after a login that the server has checked.
func isProved(id sdk.Identity) bool {
	return slices.Contains([]string{sdk.SchemeSuper, sdk.SchemeCredential, sdk.SchemeSASL, "x509"}, id.Scheme)
}

func (r *active) status(now time.Time) RuleStatus {
	c := &r.counts
	status := RuleStatus{
		Name: r.Name, Module: r.Module, Paths: r.Paths, Exclude: r.Exclude, Kind: r.Kind(), Mode: r.Mode, Reads: r.reads(),
		Calls: c.calls.Load(), Audited: c.audited.Load(), Warned: c.warned.Load(), Failed: c.failed.Load(), Bypassed: c.bypassed.Load(),
		Nanos: c.nanos.Load(), MaxNanos: c.slowest.Load(), Times: histogramOf(&c.times),
		Fuel: uint64(c.fuel.Load()), MaxFuel: uint64(c.thirst.Load()), Fuels: histogramOf(&c.fuels),
	}
	status.Origin = r.origin()
	status.HasPrevious = r.Before != nil || r.Previous != ""
	badArguments, noAuth := c.badArguments.Load(), c.noAuth.Load()
	status.Denied = badArguments + noAuth
	status.Codes = map[string]int64{sdk.CodeBadArguments.Error(): badArguments, sdk.CodeNoAuth.Error(): noAuth}
	r.tellModule(&status)
	r.trouble.tell(&status, now)
	until, last := r.breaker.tell(now)
	if status.LastFault = last; !until.IsZero() {
		status.Quarantined = until.UnixMilli()
	}
	return status
}

// tellModule says how the module is, if it is there.
func (r *active) tellModule(status *RuleStatus) {
	if !r.done() {
		return
	}
	if status.Ready = r.err == nil; !status.Ready {
		status.Error = r.err.Error()
		return
	}
	weak := r.weakness()
	if r.HasOldDefaultReads() && r.declaration() == nil && (weak.text == "" || weak.accepted) {
		weak = weakReport{text: "reads: its module has no declaration, and does not get the old node", upgradable: true}
	}
	status.Weak, status.Upgradable, status.Accepted = weak.text, weak.upgradable, weak.accepted
	if v, ok := r.validator.(sized); ok {
		status.Instances, status.Memory = v.Instances()
	}
}

// counters of one rule on this node.
type counters struct {
	calls, audited, warned, failed, bypassed atomic.Int64
	badArguments, noAuth                     atomic.Int64 // denied with these codes

	nanos, slowest atomic.Int64 // of calls of the module, together and of the slowest
	fuel, thirst   atomic.Int64 // likewise
	times, fuels   histogram.Counts

	last atomic.Pointer[Record]
}

// metered is a validator that tells what a call has used.
type metered interface {
	Measure(ctx context.Context, write sdk.Write) (fuel uint64, err error)
}

// measure asks the validator and counts what that takes.
func (c *counters) measure(ctx context.Context, v sdk.Validator, write sdk.Write) error {
	began := time.Now()
	defer func() { c.took(time.Since(began)) }()
	m, ok := v.(metered)
	if !ok {
		return v.Validate(ctx, write)
	}
	fuel, err := m.Measure(ctx, write)
	c.burned(int64(fuel))
	return err
}

func (c *counters) took(d time.Duration) {
	c.nanos.Add(int64(d))
	raise(&c.slowest, int64(d))
	c.times.Add(classes, int64(d))
}

func (c *counters) burned(fuel int64) {
	c.fuel.Add(fuel)
	raise(&c.thirst, fuel)
	c.fuels.Add(classes, fuel)
}

// denied counts a refusal.
func (c *counters) denied(code sdk.Code) {
	if code == sdk.CodeNoAuth {
		c.noAuth.Add(1)
		return
	}
	c.badArguments.Add(1)
}

// raise makes a maximum at least so large.
func raise(most *atomic.Int64, value int64) {
	for old := most.Load(); value > old && !most.CompareAndSwap(old, value); old = most.Load() {
	}
}

// add takes over what another has counted.
func (c *counters) add(o *counters) {
	for into, from := range map[*atomic.Int64]*atomic.Int64{
		&c.calls: &o.calls, &c.audited: &o.audited, &c.warned: &o.warned, &c.failed: &o.failed, &c.bypassed: &o.bypassed,
		&c.badArguments: &o.badArguments, &c.noAuth: &o.noAuth, &c.nanos: &o.nanos, &c.fuel: &o.fuel,
	} {
		into.Add(from.Load())
	}
	raise(&c.slowest, o.slowest.Load())
	raise(&c.thirst, o.thirst.Load())
	c.times.Merge(&o.times)
	c.fuels.Merge(&o.fuels)
	c.last.Store(o.last.Load())
}

// classes has ten classes. The first ends at a microsecond in nanoseconds, or at as much fuel. Each further one but the last
// goes four times as far.
var classes = histogram.Scale{First: 1000, Shift: 2, Bounds: 9}

// Histogram says how many values there were of which size.
type Histogram struct {
	Bounds []int64 `json:"bounds"` // the largest value of each class; the last class has none
	Counts []int64 `json:"counts"` // of each class, one more than bounds
}

func histogramOf(c *histogram.Counts) Histogram {
	bounds, counts := c.Read(classes)
	return Histogram{Bounds: bounds, Counts: counts}
}

const (
	troubleTime = time.Hour // for which the status of a rule reports a failure, or a write that came near a limit
	nearPercent = 75        // of a limit, from which on a write is near it
)

// trouble remembers the last failure of a rule, and the last write that came near one of its limits.
type trouble struct {
	failed atomic.Int64           // when, in milliseconds since the Unix epoch
	fault  atomic.Pointer[Record] // of the last failure in which the module ran
	near   atomic.Pointer[limitUse]
}

// limitUse is how much of a limit one write has used.
type limitUse struct {
	when        time.Time
	unit        string
	used, limit uint64
}

// Used notes that the write has used so much of a limit. Validators find it in the listener of the write.
func (c *call) Used(unit string, used, limit uint64) {
	if meter := c.door.cfg.Used; meter != nil {
		meter.NoteUse(unit, used, limit)
	}
	if limit > 0 && used >= limit-limit/100*(100-nearPercent) {
		c.rule.trouble.near.Store(&limitUse{time.Now(), unit, min(used, limit), limit})
	}
}

// noteReads notes the reads of all rules so far, if this one has added to them.
func (c *call) noteReads() {
	if guards := c.view.guards; guards.reads > c.readsBefore {
		c.Used("bytes of paths to read", uint64(guards.bytes), maxPaths)
		c.Used("reads of nodes", uint64(guards.reads), maxReads)
	}
}

// noteFailure notes a failure. Its record is nil if the module has not run.
func (t *trouble) noteFailure(fault *Record) {
	t.failed.Store(time.Now().UnixMilli())
	if fault != nil {
		t.fault.Store(fault)
	}
}

// tell adds the recent trouble to a status.
func (t *trouble) tell(status *RuleStatus, now time.Time) {
	status.Failing = now.Sub(time.UnixMilli(t.failed.Load())) < troubleTime
	if u := t.near.Load(); u != nil && now.Sub(u.when) < troubleTime {
		status.NearLimit = fmt.Sprintf("a write took %d of %d %s", u.used, u.limit, u.unit)
	}
}
