package rehearse

import (
	"context"
	"regexp"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// existing judges a node that exists. A rule judges writes, and a scan cannot tell which ones made the node. So the rule
// first gets an anonymous write of the present data. If it objects, it gets the other writes that can have made the
// node, and only an objection that remains is a finding.
type existing struct {
	*Rehearsal
	tree   *earlier
	create sdk.Op // that would make the node as it is
	stat   sdk.Stat
}

// verdict returns the rule's objection to the node. Undecided means that there is none, but that this depends on the past.
func (e *existing) verdict(ctx context.Context) (_ admit.Verdict, undecided bool) {
	now, undecided := e.objection(ctx)
	if severityOf(now) == accepted || !e.tree.metYounger || e.tree.err != nil || e.Status().Reads != admit.ReadsTree {
		return now, undecided
	}
	e.tree.hideYounger = true
	then, _ := e.objection(ctx)
	if severityOf(then) < severityOf(now) {
		return then, severityOf(then) == accepted
	}
	return now, false
}

// objection returns the verdict beside the nodes that the tree shows at the moment.
func (e *existing) objection(ctx context.Context) (_ admit.Verdict, undecided bool) {
	op, review := &e.create, e.reviewCreate
	if !e.door.Judges(op) {
		op, review = e.set(), e.reviewSet
	}
	first, fault := e.ask(ctx, nil, op, admit.Unknown{})
	switch {
	case fault != nil || severityOf(first) == accepted:
		return first, false
	case op.Path == "/" && e.stat.Version == 0: // no client has written it
		return admit.Verdict{}, false
	case e.rule.Builtin == "owner" && e.create.ACL == nil: // the user may not read the ACL
		return admit.Verdict{}, true
	}
	mildest := first
	for _, who := range e.writers() {
		verdict := review(ctx, who)
		// The first reason may only say that the client has no login, so another one is more useful.
		if severityOf(verdict) <= severityOf(mildest) && !sameObjection(verdict, first) {
			mildest = verdict
		}
	}
	return mildest, severityOf(mildest) == accepted
}

// writers returns the clients that may have written the node. Expressions need none, because their caller is unknown.
func (e *existing) writers() [][]sdk.Identity {
	var named []sdk.Identity
	for _, entry := range e.create.ACL {
		if entry.Perms&^sdk.PermRead != 0 && entry.Identity != sdk.Anyone {
			named = append(named, entry.Identity)
		}
	}
	switch {
	case e.rule.Module != "" && e.writer != nil:
		return [][]sdk.Identity{e.Writer(), named}
	case e.rule.Module != "" || e.rule.Builtin == "owner":
		return [][]sdk.Identity{named}
	}
	return [][]sdk.Identity{nil}
}

// HasModule reports whether the validator is a module. Only a module needs a writer for a scan.
func (r *Rehearsal) HasModule() bool { return r.rule.Module != "" }

// Writer returns the identities with which a scan tries a module. It omits the superuser, who could bypass the rule, and so
// hide every finding.
func (r *Rehearsal) Writer() []sdk.Identity {
	return slices.DeleteFunc(slices.Clone(r.writer), func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeSuper })
}

// counter matches the end of the name of a sequential node.
var counter = regexp.MustCompile(`[0-9]{10}$`)

// reviewCreate returns the objection that remains under a rule for creates. The node may be a sequential one.
func (e *existing) reviewCreate(ctx context.Context, who []sdk.Identity) admit.Verdict {
	verdict := e.reviewFrom(ctx, who, &e.create)
	sequential := e.create
	sequential.Path, sequential.Mode = counter.ReplaceAllString(e.create.Path, ""), e.create.Mode|sdk.ModePersistentSequential
	if sequential.Path == e.create.Path || !e.door.Judges(&sequential) {
		return verdict
	}
	other := e.reviewFrom(ctx, who, &sequential)
	if severityOf(other) < severityOf(verdict) {
		return other
	}
	return verdict
}

// reviewFrom returns the objection that remains if the node began with a certain create. A node that has changed was created
// with unknown data, and then set to its present data.
func (e *existing) reviewFrom(ctx context.Context, who []sdk.Identity, create *sdk.Op) admit.Verdict {
	whole, _ := e.ask(ctx, who, create, admit.Unknown{Caller: true})
	if e.stat.Version == 0 || severityOf(whole) == accepted {
		return whole
	}
	set, _ := e.ask(ctx, who, e.set(), admit.Unknown{Caller: true, Old: true})
	if sameObjection(set, whole) {
		return whole
	}
	if e.moduleSeesOld() {
		return admit.Verdict{}
	}
	begun := e.askWithoutData(ctx, who, *create)
	if severityOf(begun) >= severityOf(set) && create.Path != "/" && (e.hidesData() || sameObjection(begun, whole)) {
		return begun
	}
	return set
}

// reviewSet returns the objection that remains under a rule for sets and not for creates. It must be one to the data: a
// rule that refuses every set says nothing about the node.
func (e *existing) reviewSet(ctx context.Context, who []sdk.Identity) admit.Verdict {
	if e.stat.Version == 0 || e.moduleSeesOld() {
		return admit.Verdict{}
	}
	set, _ := e.ask(ctx, who, e.set(), admit.Unknown{Caller: true, Old: true})
	blind := e.askWithoutData(ctx, who, *e.set())
	if severityOf(blind) >= severityOf(set) && (e.hidesData() || sameObjection(blind, set)) {
		return admit.Verdict{}
	}
	return set
}

// askWithoutData returns the verdict on a write of unknown data. Only expressions can work with that; other validators get
// empty data.
func (e *existing) askWithoutData(ctx context.Context, who []sdk.Identity, op sdk.Op) admit.Verdict {
	if !e.hidesData() {
		op.Data = e.noData()
	}
	verdict, _ := e.ask(ctx, who, &op, admit.Unknown{Caller: true, Old: op.Kind == sdk.OpSetData, New: true})
	return verdict
}

// noData returns empty data for the node. A key of etcd with null data would be no key.
func (e *existing) noData() []byte {
	parent, _ := sdk.SplitPath(e.create.Path)
	if e.stage.HoldsKeys(parent) {
		return []byte{}
	}
	return nil
}

// hidesData reports whether the whole rule can treat the data of a write as unknown.
func (e *existing) hidesData() bool { return e.rule.Kind() == "cel" }

// moduleSeesOld reports whether the validator gets old data, and cannot be told that it is unknown.
func (e *existing) moduleSeesOld() bool {
	return e.rule.Module != "" && e.Status().Reads != admit.ReadsNone
}

func (e *existing) set() *sdk.Op {
	return &sdk.Op{Kind: sdk.OpSetData, Path: e.create.Path, Data: e.create.Data, Version: e.stat.Version, Lease: e.create.Lease}
}

// ask judges one write. A create meets no node. A set meets an empty one, so that a ratchet spares nothing, but a module
// gets the present data, which it is more likely to understand.
func (e *existing) ask(ctx context.Context, who []sdk.Identity, op *sdk.Op, unknown admit.Unknown) (admit.Verdict, *Fault) {
	e.tree.instead = sdk.Node{}
	if op.Kind == sdk.OpSetData {
		e.tree.instead = sdk.Node{Present: true, Stat: e.stat, Data: e.noData()}
		if e.rule.Module != "" {
			e.tree.instead.Data = e.create.Data
		}
	}
	e.unknown = unknown
	defer func() { e.unknown = admit.Unknown{} }()
	return e.Judge(ctx, e.tree, 0, who, op)
}

// severity orders verdicts.
type severity int

const (
	accepted severity = iota
	warned
	refused
)

func severityOf(v admit.Verdict) severity {
	switch {
	case v.Refusal != nil:
		return refused
	case len(v.Warnings) > 0:
		return warned
	}
	return accepted
}

// sameObjection reports whether two verdicts give the same reasons.
func sameObjection(a, b admit.Verdict) bool {
	if a.Refusal != nil || b.Refusal != nil {
		return a.Refusal != nil && b.Refusal != nil && a.Refusal.Reason == b.Refusal.Reason
	}
	return slices.EqualFunc(a.Warnings, b.Warnings, func(a, b sdk.Warning) bool { return a.Reason == b.Reason })
}
