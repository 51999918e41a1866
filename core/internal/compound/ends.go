package compound

import (
	"fmt"

	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// fewHeld is the number of nodes that a session or lease may always have. Its end can trim as many entries as it adds.
const fewHeld = leastHistory / historyBytes

// CheckEnds refuses a write after which the ends of sessions and leases could add more history than the capacity. Nobody can
// refuse an end, and below feature level 5 Apply records all its deletes. The caller holds the state.
func (l *Large) CheckEnds(s *fsm.State, session int64, op *sdk.Op) *sdk.Rejection {
	if s.Level.Has(feature.HistoryRoom) || l.limits.Capacity <= 0 {
		return nil
	}
	room := endRoom{state: s, held: tree.Held{Tree: s.Tree}, session: session, bytes: l.limits.Capacity}
	for i := range max(len(op.Ops), 1) {
		if !room.take(partOf(op, i)) {
			return &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: fmt.Sprintf(
				"sessions and leases would have more nodes than the history can record at their end below feature level %d: "+
					"run 'grove member upgrade', or keep no history of these nodes", feature.HistoryRoom)}
		}
	}
	return nil
}

// endRoom counts what one write adds to the history of later ends. Its methods report whether that fits.
type endRoom struct {
	state   *fsm.State
	held    tree.Held
	session int64 // of the writer
	bytes   int64 // that the history may take
	added   int   // nodes that the write gives to sessions and leases
}

// take counts an operation.
func (r *endRoom) take(op *sdk.Op) bool {
	switch parent, name := sdk.SplitPath(op.Path); {
	case op.Kind == sdk.OpKeys:
		for step := range op.Keys.Steps {
			if step.Kind != sdk.KeyPut || step.Lease <= 0 || step.Span.Start == "" {
				continue
			}
			if !r.attach(sdk.KeyRoot(op.Path).Path(step.Span.Start), step.Lease) {
				return false
			}
		}
	case parent == history.PoliciesRoot:
		return r.cover(name, op.Data)
	case op.Kind == sdk.OpPut && op.Lease > 0:
		return r.attach(op.Path, op.Lease)
	case op.Mode.Ephemeral():
		return r.add(op.Path, r.held.BySession(r.session))
	}
	return true
}

// attach counts a node that gets a lease.
func (r *endRoom) attach(path string, lease int64) bool {
	return r.held.Lease(path) == lease || r.add(path, r.held.ByLease(lease))
}

// add counts a node of a session or lease that has a number of others. To take constant time, it assumes that the nodes of
// all sessions and leases are like this one.
func (r *endRoom) add(path string, others int) bool {
	if !r.state.KeepsHistory(path) {
		return true
	}
	r.added++
	return others+r.added <= fewHeld || int64(r.held.Count()+r.added)*endBytes(path) <= r.bytes
}

// cover counts the nodes that have a history if a policy gets the data.
func (r *endRoom) cover(name string, data []byte) bool {
	root, badName := history.Path(name)
	policy, badData := history.ParsePolicy(data)
	if badName != nil || badData != nil || policy.Keep == 0 || r.state.KeepsHistory(root) {
		return true
	}
	var had, added int64
	for path := range r.held.Paths(fewHeld) {
		if r.state.KeepsHistory(path) {
			had += endBytes(path)
		} else if sdk.Below(path, root) {
			added += endBytes(path)
		}
	}
	return added == 0 || had+added <= r.bytes
}

// endBytes returns about the memory of the history of a node's delete, without the data that moves there.
func endBytes(path string) int64 { return historyBytes + 2*int64(len(path)) }
