package admit

import (
	"cmp"
	"time"

	"github.com/grove-coordination/grove/sdk"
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

	Weak       string `json:"weak,omitempty"`        // how the rule checks less than it seems to
	WantStrict bool   `json:"want_strict,omitempty"` // the key strict would end that
	Outdated   string `json:"outdated,omitempty"`    // what it does only because it has an earlier edition
	Updatable  bool   `json:"updatable,omitempty"`   // it is outdated, and the feature level allows the newest edition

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
	for _, r := range set.rules {
		if len(set.spaces) > 0 && !d.mayReadAll(who, sdk.JoinPath(RulesRoot, r.Name)) {
			continue
		}
		status := r.status(time.Now())
		if status.Ready {
			hidden := d.hiddenHash(r)
			status.Weak, status.WantStrict = cmp.Or(hidden, status.Weak), status.WantStrict && hidden == ""
			d.tellOfKeys(r, who, &status)
		}
		if r.space == "" && len(set.spaces) > 0 && !sdk.IsSuper(who) || r.space != "" && !d.mayReadAll(who, r.within) {
			status.LastFault = "" // it may quote the data of a space
		}
		if fault := r.trouble.fault.Load(); fault != nil {
			status.LastTrace = d.traceFor(fault, who)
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

func (r *active) status(now time.Time) RuleStatus {
	c := &r.counts
	status := RuleStatus{
		Name: r.Name, Module: r.Module, Paths: r.Paths, Exclude: r.Exclude, Kind: r.Kind(), Mode: r.Mode, Reads: r.reads(),
		Calls: c.calls.Load(), Audited: c.audited.Load(), Warned: c.warned.Load(), Failed: c.failed.Load(), Bypassed: c.bypassed.Load(),
		Nanos: c.nanos.Load(), MaxNanos: c.slowest.Load(), Times: histogramOf(&c.times),
		Fuel: uint64(c.fuel.Load()), MaxFuel: uint64(c.thirst.Load()), Fuels: histogramOf(&c.fuels),
	}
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
	status.Weak, status.WantStrict = r.weakness()
	if v, ok := r.validator.(sized); ok {
		status.Instances, status.Memory = v.Instances()
	}
}
