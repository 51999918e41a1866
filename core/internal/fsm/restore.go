package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/leap"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// The first leader of a restored cluster commits one entry before any member serves. That entry moves the zxid and the
// revisions to the leader's clock. If it is lost, the next leader finds the same state, and makes its own.

// followsRestore reports whether a restore lies between the last epoch and a term.
func (s *State) followsRestore(term uint64) bool { return term >= s.Term+RestoreTerms }

// leapRevisions moves the counter of every counted subtree to the clock.
func (s *State) leapRevisions() {
	for root, revision := range tree.CountedRoots(s.Tree) {
		tree.RaiseRevision(s.Tree, root, leap.Revision(revision, s.Time))
	}
}

// FirstRecords returns the records with which a leader must begin its term, in an entry with the given time. It returns
// none unless the cluster has just been restored.
func FirstRecords(s *State, term uint64, wall int64) []txn.Txn {
	if !s.followsRestore(term) {
		return nil
	}
	if !s.Level.Has(feature.Epochs) { // no record of level 1 skips zxids
		return []txn.Txn{{Kind: txn.Raise, Level: uint64(feature.Epochs)}}
	}
	steady := max(s.Steady, 1)
	now := steady + s.clockOffset(wall, steady)
	begin, zxid := txn.Txn{Kind: txn.Continue}, epochAfter(s.Zxid, now)
	if zxid == s.Zxid+1<<clockShift { // the backup is a little ahead of the clock, so every restore would continue here
		begin.Above = zxid + maxClockSkew
		zxid = epochAfter(begin.Above, now)
	}
	records := []txn.Txn{begin}
	if !s.Level.Has(feature.RestoredRevisions) && !s.Migration.Follows() {
		records = append(records, s.revisionWrites(zxid, now)...)
	}
	return append(records, txn.Txn{Kind: txn.Clock, Steady: steady})
}

// revisionWrites returns records of level 3 that do the work of leapRevisions, for a state at a zxid. At that level only the
// write of a value can set a counter. So a session creates and deletes a value in each subtree, and a last record compacts
// that revision.
func (s *State) revisionWrites(zxid, now int64) []txn.Txn {
	roots := maps.Collect(tree.CountedRoots(s.Tree))
	if len(roots) == 0 {
		return nil
	}
	session := zxid + 1
	for s.Sessions.Get(session) != nil { // as in applyOpen
		session++
	}
	var ops []sdk.Op
	for _, root := range slices.Sorted(maps.Keys(roots)) {
		revision := leap.Revision(roots[root]+restoreRevisions, now) - restoreRevisions
		ops = append(ops, s.setRevisionOps(root, revision)...)
	}
	password := sdk.DerivedPassword(session) // it needs no secret: the session ends in the same entry
	records := []txn.Txn{{Kind: txn.Open, Timeout: 1, Password: password[:]}}
	for seq, op := range append(ops, sdk.Op{Kind: sdk.OpCloseSession}) {
		records = append(records, txn.Txn{Kind: txn.Write, Session: session, Seq: uint64(seq), Rules: s.Rules, Identities: superuser.Identities, Op: op})
	}
	return append(records, txn.Txn{Kind: txn.Restore})
}

// setRevisionOps returns writes that set the counter of a subtree, and leave its nodes as they are. They lift its quota
// meanwhile, which may be full.
func (s *State) setRevisionOps(root string, revision int64) []sdk.Op {
	path := fmt.Sprintf("%s/restore-%d", root, revision)
	ops := []sdk.Op{{Kind: sdk.OpMulti, Ops: []sdk.Op{
		{Kind: sdk.OpSetRevision, Path: path, Revisions: sdk.Revisions{Modified: revision}},
		{Kind: sdk.OpPut, Path: path, Data: []byte{}},
		{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion},
	}}}
	for _, limits := range tree.LimitsAbove(s.Tree, root) {
		data, _, _, _ := s.Tree.Get(limits)
		ops = slices.Insert(ops, 0, sdk.Op{Kind: sdk.OpSetData, Path: limits, Data: []byte("count=-1"), Version: sdk.AnyVersion})
		ops = append(ops, sdk.Op{Kind: sdk.OpSetData, Path: limits, Data: slices.Clone(data), Version: sdk.AnyVersion})
	}
	return ops
}
