package admit

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/sdk"
)

// stepsTimeout limits how long the rules judge the deletes of one subtree one by one, because each delete has its own fuel.
const stepsTimeout = 3 * time.Second

// limitReasons matches the reasons for a write that is too much at once.
var limitReasons = regexp.MustCompile(strings.Join([]string{
	`^the rule reads more than \d+ nodes for this write`,
	`: write less at once, or raise the rule's fuel$`,
	`^the transaction is too large for the rule: split it`,
	`^validator failed: .*(fuel exhausted|write is too large for the module|perhaps for lack of memory)`,
}, "|"))

// ExceedsLimit reports whether a refusal says that a write is too large for a rule. Such a refusal has the same code as
// a verdict, so only its reason tells them apart.
func ExceedsLimit(reason string) bool { return limitReasons.MatchString(reason) }

// JudgeSubtree works like [Door.JudgeEagerly] for a multi that deletes the subtree at root, and changes nothing else.
// It also admits the write if the rules refuse the deletes together, but accept them one after the other.
//
// The caller adds a txn.GuardBelow for root, with a zxid from before the call.
func JudgeSubtree(ctx context.Context, d *Door, session int64, who []sdk.Identity, root string, op *sdk.Op, pending footprint.Pending) Verdict {
	for looks := 0; ; looks++ {
		verdict, j := d.judge(ctx, session, who, op, pending)
		if j == nil || verdict.Refusal == nil || verdict.Refusal.Validator == "" {
			j.commit()
			return verdict
		}
		s := &steps{root: root, whole: j, refused: verdict, rest: remainder{d.nodes, make(map[string]bool)}}
		s.sum = judgement{door: d, set: j.set, session: session, who: j.who}
		verdict, counted := s.judge(ctx)
		if j.set.sameFor(op, d.rules.Load()) && (verdict.Refusal == nil || looks >= maxSecondLooks || holds(d.nodes, s.sum.guards.list)) {
			counted.commit()
			return verdict
		}
	}
}

// steps judges the deletes of a subtree as if the client had sent each one alone.
type steps struct {
	root    string
	whole   *judgement // of all deletes together
	refused Verdict    // its verdict
	rest    remainder
	sum     judgement // has the guards, results and warnings of the deletes so far
}

// judge returns the verdict on the subtree, and the judgement that the rules count for it.
func (s *steps) judge(ctx context.Context) (Verdict, *judgement) {
	w := s.whole
	// A client that may not make the deletes must not learn what the rules say of the states between them.
	t := targets{nodes: w.nodes, who: w.who, pending: w.pending}
	if t.firstObstacle(w.door.roles, w.op) != nil {
		return s.refused, w
	}
	end := time.Now().Add(stepsTimeout)
	for _, place := range deepestFirst(w.op.Ops) {
		op := &w.op.Ops[place]
		j := &judgement{door: w.door, nodes: &s.rest, set: w.set, session: w.session, who: w.who, op: op, sent: op, pending: w.pending}
		verdict := Verdict{Rules: w.set.version}
		j.askAll(ctx, w.set.concerning(op), &verdict)
		s.add(j, place)
		switch {
		case verdict.Early:
			return Verdict{Early: true}, nil
		case verdict.Refusal != nil && (s.passedRefusal() || s.refusesBothWays(ctx, verdict.Refusal)):
			verdict.Refusal.Op, verdict.Guards = place, s.sum.guards.list
			return verdict, j
		case verdict.Refusal != nil, ctx.Err() != nil, time.Now().After(end), len(s.sum.guards.list) > maxReads, s.sum.guards.bytes > maxPaths:
			return s.refused, w
		}
		s.rest.deleted[op.Path] = true
	}
	verdict := Verdict{Rules: w.set.version, Guards: s.sum.guards.list}
	s.sum.tell(&verdict)
	return verdict, &s.sum
}

// passedRefusal reports whether the refusal of the whole is no obstacle one by one, so that it would mislead the client.
func (s *steps) passedRefusal() bool {
	r := s.refused.Refusal
	return ExceedsLimit(r.Reason) || s.rest.deleted[s.whole.op.Ops[r.Op].Path]
}

// refusesBothWays reports whether the rule that has refused a step refuses the whole too. If it does not, as a rule for a
// sum may, another rule is the obstacle. A limit does not count, because a client would answer it by deleting node by node.
func (s *steps) refusesBothWays(ctx context.Context, step *sdk.Rejection) bool {
	w := s.whole
	i := slices.IndexFunc(w.set.rules, func(r *active) bool { return r.Name == step.Validator })
	if i < 0 || ExceedsLimit(step.Reason) || step.Validator == s.refused.Refusal.Validator { // the last is named already
		return false
	}
	j := &judgement{door: w.door, nodes: w.nodes, set: w.set, session: w.session, who: w.who, op: w.op, sent: w.op, pending: w.pending}
	rejection, early := j.ask(ctx, w.set.rules[i], false)
	return rejection != nil || early
}

// add takes what the rules have read and done for one delete. Each rule counts the subtree as one write.
func (s *steps) add(j *judgement, place int) {
	for _, guard := range j.guards.list {
		covered := guard.Path != s.root && sdk.Below(guard.Path, s.root) // by the guard of the subtree
		if !covered && s.sum.guards.add(guard) {
			s.sum.guards.bytes += len(guard.Path)
		}
	}
	for _, r := range j.results {
		if r.record != nil && r.record.Mark == markBypassed { // each bypass is listed
			s.sum.results = append(s.sum.results, r)
			continue
		}
		switch i := slices.IndexFunc(s.sum.results, func(other result) bool { return other.rule == r.rule }); {
		case i < 0:
			s.sum.results = slices.Insert(s.sum.results, 0, r) // before the bypasses, which may be many
		case s.sum.results[i].record == nil && s.sum.results[i].failure == nil:
			s.sum.results[i] = r
		}
	}
	for _, w := range j.warnings {
		w.Op = place
		if slices.ContainsFunc(s.sum.warnings, func(other warning) bool { return other.rule == w.rule }) {
			w.record = nil
		}
		if w.record != nil || len(s.sum.warnings) < sdk.MaxWarnings {
			s.sum.warnings = append(s.sum.warnings, w)
		}
	}
}

// deepestFirst returns the places of the deletes in a multi, by falling depth and then by name.
func deepestFirst(ops []sdk.Op) (places []int) {
	depths := make([]int, len(ops))
	for place := range ops {
		if ops[place].Kind == sdk.OpDelete {
			places, depths[place] = append(places, place), strings.Count(ops[place].Path, "/")
		}
	}
	slices.SortFunc(places, func(a, b int) int { return cmp.Or(depths[b]-depths[a], strings.Compare(ops[a].Path, ops[b].Path)) })
	return places
}

// remainder is the tree without the nodes that the earlier steps delete.
type remainder struct {
	Cluster
	deleted map[string]bool
}

// Get implements Nodes.
func (r *remainder) Get(path string) sdk.Node {
	node, _ := r.GetWithACL(path)
	return node
}

// GetWithACL implements Cluster.
func (r *remainder) GetWithACL(path string) (sdk.Node, []sdk.ACL) {
	if r.deleted[path] {
		return sdk.Node{}, nil
	}
	return r.Cluster.GetWithACL(path)
}

// Children implements Nodes. It returns the pzxid of the real tree, which Apply compares.
func (r *remainder) Children(path string) (names []string, pzxid int64) {
	if r.deleted[path] {
		return nil, 0
	}
	names, pzxid = r.Cluster.Children(path)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return r.deleted[sdk.JoinPath(path, name)] }), pzxid
}
