package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/backup/leap"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// The first leader of a restored cluster commits one entry before any member serves. That entry moves the zxid and the
// revisions to the leader's clock. If it is lost, the next leader finds the same state, and makes its own.

// followsRestore reports whether a restore lies between the last epoch and a term.
func (s *State) followsRestore(term uint64) bool { return term >= s.Term+RestoreTerms }

// leapRevisions moves the counter of every counted subtree to the clock.
func (s *State) leapRevisions() {
	for root, revision := range tree.CountedRoots(s.Tree) {
		next := leap.Revision(revision, s.Time)
		if !s.Level.Has(feature.SmallLeaps) {
			next = leap.RevisionByLargeSteps(revision, s.Time)
		}
		tree.RaiseRevision(s.Tree, root, next)
	}
}

// FirstRecords returns the records with which a leader must begin its term, in an entry with the given time. It returns
// none unless the cluster has just been restored, or is below feature.Floor.
//
// A restore takes effect at the level of its backup, because the old cluster has given out its numbers by the rules of
// that level.
func FirstRecords(s *State, term uint64, wall int64) (records []txn.Txn) {
	steady := max(s.Steady, 1)
	if s.followsRestore(term) {
		records = s.restoreRecords(steady + s.clockOffset(wall, steady))
	}
	if s.Level < feature.Floor {
		records = append(records, txn.Txn{Kind: txn.Raise, Level: feature.Floor})
	}
	if len(records) == 0 {
		return nil
	}
	return append(records, txn.Txn{Kind: txn.Clock, Steady: steady}) // without it the epoch would begin at the time of the last entry
}

// restoreRecords returns the records that move the numbers of a restored cluster to a time.
func (s *State) restoreRecords(now int64) []txn.Txn {
	if !s.Level.Has(feature.Epochs) { // no record of level 1 skips zxids
		return []txn.Txn{{Kind: txn.Raise, Level: uint64(feature.Epochs)}}
	}
	begin, zxid := s.continuation(now)
	if s.Migration.Follows() {
		return []txn.Txn{begin}
	}
	return append([]txn.Txn{begin}, s.firstWrites(zxid, now)...)
}

// continuation returns the record that moves the zxid of a restored cluster, and the zxid that the state has after it.
func (s *State) continuation(now int64) (record txn.Txn, zxid int64) {
	zxid, above := s.epochAfter(s.Zxid, s.Time, now), leap.Zxid(s.Zxid, s.Time, now)
	tookLargeStep := !s.Level.Has(feature.SmallLeaps) && zxid != s.Zxid+leap.ZxidsPerMilli
	if above <= zxid || tookLargeStep {
		return txn.Txn{Kind: txn.Continue}, zxid
	}
	return txn.Txn{Kind: txn.Continue, Above: above}, s.epochAfter(above, now, now)
}

// firstWrites returns the records that change the nodes of a restored state, which has reached a zxid.
func (s *State) firstWrites(zxid, now int64) []txn.Txn {
	ops := s.revisionOps(now)
	keepsLeases, last := s.leaseChoice()
	if len(ops) > 0 {
		last = append(last, txn.Txn{Kind: txn.Restore})
	}
	if !keepsLeases {
		ops = append(ops, s.staleLeaseOps()...)
	}
	if len(ops) == 0 {
		return last
	}
	session := zxid + 1
	for s.Sessions.Get(session) != nil { // as in applyOpen
		session++
	}
	password := sdk.DerivedPassword(session) // it needs no secret: the session ends in the same entry
	records := []txn.Txn{{Kind: txn.Open, Timeout: 1, Password: password[:]}}
	for seq, op := range append(ops, sdk.Op{Kind: sdk.OpCloseSession}) {
		records = append(records, txn.Txn{Kind: txn.Write, Session: session, Seq: uint64(seq), Rules: s.Rules, Identities: superuser.Identities, Op: op})
	}
	return append(records, last...)
}

// revisionOps returns writes that do the work of leapRevisions at the levels 3 and 4. There only the write of a value can
// set a counter. So they create and delete a value in each subtree, and a txn.Restore must compact that revision.
func (s *State) revisionOps(now int64) (ops []sdk.Op) {
	if s.Level.Has(feature.RestoredRevisions) {
		return nil
	}
	roots := maps.Collect(tree.CountedRoots(s.Tree))
	for _, root := range slices.Sorted(maps.Keys(roots)) {
		revision := leap.RevisionByLargeSteps(roots[root]+restoreRevisions, now) - restoreRevisions
		ops = append(ops, s.setRevisionOps(root, revision)...)
	}
	return ops
}

// setRevisionOps returns writes that set the counter of a subtree, and leave its nodes as they are.
func (s *State) setRevisionOps(root string, revision int64) []sdk.Op {
	path := fmt.Sprintf("%s/restore-%d", root, revision)
	return s.withoutQuotas(root, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
		{Kind: sdk.OpSetRevision, Path: path, Revisions: sdk.Revisions{Modified: revision}},
		{Kind: sdk.OpPut, Path: path, Data: []byte{}},
		{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion},
	}})
}

// withoutQuotas returns a write, between others that lift the quotas of a subtree meanwhile. Those may be full.
func (s *State) withoutQuotas(root string, op sdk.Op) []sdk.Op {
	ops := []sdk.Op{op}
	for _, limits := range tree.LimitsAbove(s.Tree, root) {
		data, _, _, _ := s.Tree.Get(limits)
		ops = slices.Insert(ops, 0, sdk.Op{Kind: sdk.OpSetData, Path: limits, Data: []byte("count=-1"), Version: sdk.AnyVersion})
		ops = append(ops, sdk.Op{Kind: sdk.OpSetData, Path: limits, Data: slices.Clone(data), Version: sdk.AnyVersion})
	}
	return ops
}
