package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Verdict is what the rules say of a write.
type Verdict struct {
	Rules   int64          // version of the rules it was judged by
	Guards  []txn.Guard    // what must still be so for it to count
	Refusal *sdk.Rejection // nil: it is admitted
	Early   bool           // instead of a verdict: see JudgeEagerly

	// Only an admission has the rest.
	Filled   *sdk.Op       // the write with the defaults, which the rules have judged; nil if they filled in nothing
	Warnings []sdk.Warning // for the client, if the write succeeds
	Warned   func()        // counts and lists the warnings. The caller calls it when the write has succeeded. Nil without warnings
}

// maxSecondLooks is how often a refusal is thought over because what it rests on has changed meanwhile.
const maxSecondLooks = 3

// Judge says whether a write may go on. A multi is judged as a whole by each rule that matches one of its operations.
// A write that changes rules is checked instead.
//
// An admission counts if, where the write is applied, the rules are of the same version and the guards hold. A
// refusal counts at once: it is by the rules in force here, and by the tree as it was here at one moment.
func (d *Door) Judge(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op) Verdict {
	return d.JudgeEagerly(ctx, session, who, op, nil)
}

// JudgeEagerly is Judge for a write whose session has earlier writes that are not applied yet. If a rule needs what one of
// them changes, the verdict is Early, and nothing is counted or listed. It is also Early instead of a refusal that depends
// on stored nodes, until the member has caught up.
func (d *Door) JudgeEagerly(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) Verdict {
	verdict, j := d.judge(ctx, session, who, op, pending)
	j.commit()
	return verdict
}

// Try is JudgeEagerly for a write that may not happen. The rules count and list it only when the caller calls count.
func (d *Door) Try(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) (_ Verdict, count func()) {
	verdict, j := d.judge(ctx, session, who, op, pending)
	return verdict, j.commit
}

func (d *Door) judge(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) (Verdict, *judgement) {
	for looks := 0; ; looks++ {
		set := d.rules.Load()
		guards, refusal := d.checkRules(ctx, set, session, who, op)
		verdict := Verdict{Rules: set.version, Guards: guards, Refusal: refusal}
		if refusal == nil {
			verdict.Warnings = d.rootWarnings(set, who, op)
		}
		var j *judgement
		if rules := set.concerning(op); refusal == nil && slices.ContainsFunc(rules, func(r *active) bool { return r.touches(op) }) {
			j = &judgement{door: d, nodes: d.nodes, set: set, session: session, who: who, op: op, sent: op, pending: pending}
			if j.askAll(ctx, rules, &verdict); verdict.Early {
				return Verdict{Early: true}, nil
			}
		}
		// If the rules changed meanwhile, the validator may have been closed: the new ones decide.
		if set.sameFor(op, d.rules.Load()) && (verdict.Refusal == nil || looks >= maxSecondLooks || holds(d.nodes, verdict.Guards)) {
			return verdict, j
		}
	}
}

// judgement is the work of all rules on one write.
type judgement struct {
	door    *Door
	nodes   Cluster // what the rules read
	set     *ruleset
	session int64
	who     []sdk.Identity
	op      *sdk.Op           // with the defaults so far
	sent    *sdk.Op           // as the client sent it
	pending footprint.Pending // nil: none

	guards  guardSet
	results []result // counted and listed when the verdict stands

	warnings   []warning
	warnGuards *guardSet // of the rules and checks that only warn, whose reads must not use up the limits of the others; nil for none

	warnerFilled bool // such a rule has filled in defaults
	refusedByACL bool // the author of a rule may not read a written node
}

// result is what one rule has done with a write, or with an operation that bypassed it.
type result struct {
	rule    *active
	failure error   // of the validator
	fault   *Record // of that failure, if the module has run
	record  *Record // nil: the rule has accepted the write
	code    sdk.Code
}

// askAll lets the rules fill in their defaults, and then asks one after the other, until one refuses.
func (j *judgement) askAll(ctx context.Context, rules []*active, verdict *Verdict) {
	for i := 0; i < len(rules) && verdict.admits(); i++ {
		if rules[i].Defaults && rules[i].Mode != Audit {
			verdict.Refusal, verdict.Early = j.fill(ctx, rules[i])
		}
	}
	for i := 0; i < len(rules) && verdict.admits(); i++ {
		if rules[i].Defaults && rules[i].Mode == Audit {
			verdict.Early = j.auditFilled(ctx, rules[i])
		} else {
			verdict.Refusal, verdict.Early = j.ask(ctx, rules[i], false)
		}
	}
	if verdict.Refusal != nil && j.mayBeStale() {
		verdict.Refusal, verdict.Early = nil, true
	}
	if verdict.admits() {
		if j.tell(verdict); j.op != j.sent {
			verdict.Filled = j.op
		}
	}
	verdict.Guards = append(verdict.Guards, j.guards.list...)
	if j.warnerFilled { // otherwise only warnings depend on these reads, and busy nodes must not fail the write
		verdict.Guards = append(verdict.Guards, j.warnGuards.list...)
	}
}

// mayBeStale reports whether the rules have read nodes of which this member may lack an acknowledged change.
func (j *judgement) mayBeStale() bool {
	return (len(j.guards.list) > 0 || j.refusedByACL) && footprint.Lags(j.pending)
}

func (v *Verdict) admits() bool { return v.Refusal == nil && !v.Early }

// ask lets one rule judge what it matches of the write, or fill in its defaults.
func (j *judgement) ask(ctx context.Context, rule *active, filling bool) (rejection *sdk.Rejection, early bool) {
	loaded := rule.done()
	if !rule.touches(j.op) {
		return nil, false
	}
	c := &call{judgement: j, rule: rule, write: sdk.Write{Session: j.session, Identities: stable(j.who), Multi: j.op.Kind == sdk.OpMulti}}
	if !loaded && !rule.passes(j.who) && c.await(ctx) == nil && !rule.touches(j.op) { // the module declares fewer kinds
		return nil, false
	}
	c.collect()
	c.write.Time, c.write.Filling, c.write.Listener = time.Now().UnixMilli(), filling, c
	c.sight = sight{roles: j.door.roles, set: j.set, write: j.op, within: rule.within, author: &rule.author}
	c.view = view{nodes: j.nodes, sight: &c.sight, pending: j.pending, guards: &j.guards}
	if rule.Mode == Audit {
		c.view.guards = new(guardSet) // what never refuses must not hold up either
	} else if rule.warnsOnly() {
		c.view.guards = j.guardsOfWarnings()
	}
	if rule.isEdition2() {
		c.view.keys = j.door.keys
		c.showKeys(ctx)
	}
	if len(c.at) == 0 || c.view.err != nil {
		return nil, errors.Is(c.view.err, errEarly)
	}
	if rule.passes(j.who) {
		j.bypass(rule, c.at)
		return nil, false
	}
	err := c.run(ctx)
	if len(c.fills) > 0 {
		err = cmp.Or(c.applyFills(), err)
		j.warnerFilled = j.warnerFilled || c.view.guards == j.warnGuards
	}
	obstacle, early := c.instead()
	switch {
	case early || errors.Is(err, errEarly):
		return nil, true
	case obstacle != nil && rule.Mode != Audit:
		return obstacle, false
	case err == nil && len(c.remarks) == 0 || obstacle != nil:
		c.accept()
		return nil, false
	}
	acls, early := c.privateACLs()
	if early {
		return nil, true
	}
	if c.keepWarnings(acls); err == nil {
		c.accept()
		return nil, false
	}
	return c.conclude(ctx, err, acls), false
}

// accept notes that the rule has accepted the write.
func (c *call) accept() {
	if !c.write.Filling {
		c.results = append(c.results, result{rule: c.rule})
	}
}

// conclude notes a refusal or a failure, and returns what the client gets: nil if the write is accepted all the same.
func (c *call) conclude(ctx context.Context, err error, acls [][]sdk.ACL) *sdk.Rejection {
	done, mark := result{rule: c.rule}, ""
	var rejection sdk.Rejection
	if said, refused := errors.AsType[*sdk.Rejection](err); refused {
		rejection = *said
	} else {
		done.failure, rejection = err, *refusal("validator failed: %v", err)
		rejection.Op = c.failedOp
	}
	if fault, ok := errors.AsType[traced](err); ok {
		c.trace = fault.Trace()
		done.fault = c.record(c.at[c.failedOp], "", rejection.Reason, acls)
		done.fault.Version = c.set.version
	}
	if done.failure != nil && c.passesOnError(ctx, err) {
		mark = markAllowed
	} else if c.rule.Mode == Audit {
		mark = markAudit
	} else if c.rule.warnsOnly() {
		c.keepWarning(remark{op: rejection.Op, reason: rejection.Reason}, acls)
		c.results = append(c.results, done)
		return nil
	}
	rejection.Op, rejection.Validator = c.at[min(max(rejection.Op, 0), len(c.at)-1)], c.rule.Name
	done.record, done.code = c.record(rejection.Op, mark, rejection.Reason, acls), rejection.Code
	if c.results = append(c.results, done); mark != "" {
		return nil
	}
	rejection.Reason = c.forWriter(rejection.Reason)
	return &rejection
}

// forWriter returns what the writer may see of the reason for a refusal or a warning.
func (c *call) forWriter(reason string) string {
	if !c.door.mayReadAll(c.who, c.view.shown...) {
		return hiddenFromWriter
	} else if c.quotesPrivate() {
		return hiddenByACL
	}
	return reason
}

// record returns the entry for the list of denials about the operation at a place.
func (c *call) record(place int, mark, reason string, acls [][]sdk.ACL) *Record {
	if c.op.Kind == sdk.OpMulti {
		reason = fmt.Sprintf("operation %d of %d: %s", place+1, len(c.op.Ops), reason)
	}
	record := newRecord(c.rule.Name, c.session, c.who, part(c.op, place), mark, reason)
	if record.protect(acls); c.quotesPrivate() {
		record.Writer = nil // the list must not show the writer what its reply hides
	}
	record.Paths, record.Trace, record.PathACL = c.quotedPaths(), c.trace, c.door.aclOfPath(&record)
	return &record
}

// commit counts and lists what the rules have done. It ignores a nil judgement.
func (j *judgement) commit() {
	if j == nil {
		return
	}
	for _, r := range j.results {
		counts, logger := &r.rule.counts, j.door.cfg.Logger
		if r.record == nil || r.record.Mark != markBypassed {
			counts.calls.Add(1)
		}
		if r.failure != nil {
			r.rule.trouble.noteFailure(r.fault)
			if times := counts.failed.Add(1); times&(times-1) == 0 { // the 1st, 2nd, 4th, 8th … time
				logger.Warn("validator failed", "validator", r.rule.Name, "times", times, "on_error", r.rule.OnError, "error", r.failure)
			}
		}
		if r.record == nil || r.record.Mark == markAudit && cannotSucceed(j.sent) {
			continue
		}
		r.record.Version = j.set.version
		j.door.deny(*r.record, j.door.ownerOfDenial(j.who, r.record.Denial.Path))
		counts.last.Store(r.record)
		switch denial := &r.record.Denial; r.record.Mark {
		case markAudit:
			counts.audited.Add(1)
			j.countAudited(r.rule, *r.record)
		case markAllowed:
			logger.Warn("on_error let a write pass", "validator", r.rule.Name, "path", denial.Path, "op", denial.Op, "session", j.session)
		case markBypassed:
			counts.bypassed.Add(1)
			logger.Warn("a write of auth.super bypassed a validator", "validator", r.rule.Name, "path", denial.Path, "op", denial.Op, "session", j.session)
		default:
			counts.denied(r.code)
		}
	}
}

// part is the operation of a write that stands at a place: of a multi one of many, else the write itself.
func part(op *sdk.Op, at int) *sdk.Op {
	if op.Kind == sdk.OpMulti {
		return &op.Ops[at]
	}
	return op
}

// collect puts the operations that the rule matches into c.write, and their places into c.at. The rule must touch the write.
func (c *call) collect() {
	op, write := c.op, &c.write
	if op.Kind != sdk.OpMulti {
		c.singleOp[0] = writeOp(op)
		write.Ops, c.at = c.singleOp[:], c.singleAt[:]
		return
	}
	for i := range op.Ops {
		if c.rule.judges(&op.Ops[i]) {
			c.at = append(c.at, i)
		}
	}
	write.Ops = make([]sdk.WriteOp, len(c.at))
	for i, place := range c.at {
		write.Ops[i] = writeOp(&op.Ops[place])
		write.Ops[i].Key = writesEmptyValue(op.Ops[place:])
	}
}

// writesEmptyValue reports whether the first operation writes empty data, and the second asks the rules to judge that data
// as a value. See sdk.OpCheckBelow.
func writesEmptyValue(ops []sdk.Op) bool {
	return len(ops) > 1 && ops[1].Kind == sdk.OpCheckBelow && ops[1].Zxid == math.MaxInt64 && ops[1].Path == ops[0].Path &&
		storesData(&ops[0]) && len(ops[0].Data) == 0
}

// exempt reports whether an operation is below the paths that no rule judges. The name of a sequential create is not
// known yet; its parent is.
func exempt(op *sdk.Op) bool {
	path := op.Path
	if op.Mode.Sequential() {
		path = parent(path)
	}
	return sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot)
}

// parent is everything before the last slash, whatever comes after it.
func parent(path string) string { return path[:max(strings.LastIndexByte(path, '/'), 0)] }

func writeOp(op *sdk.Op) sdk.WriteOp {
	return sdk.WriteOp{Kind: op.Kind, Mode: op.Mode, Version: op.Version, Path: op.Path, Data: op.Data, ACL: op.ACL}
}

// Super says what a rule does about writes of the super identity.
type Super string

// What it may do.
const (
	SuperJudged Super = "judge"  // they are judged as all are
	SuperPasses Super = "bypass" // they are not judged, and every one of them is recorded
)

// passes reports whether a write goes by the rule without being judged: super writes, and the rule lets it.
func (r *Rule) passes(who []sdk.Identity) bool {
	return r.Super == SuperPasses && sdk.IsSuper(who)
}

// bypass notes the operations that were not judged: in a multi each that the rule matches.
func (j *judgement) bypass(rule *active, at []int) {
	for _, place := range at {
		record := newRecord(rule.Name, j.session, j.who, part(j.op, place), markBypassed, "the rule does not judge writes of auth.super")
		j.results = append(j.results, result{rule: rule, record: &record})
	}
}
