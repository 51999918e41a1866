package store

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
)

// The server gives each restored cluster a block of terms that no other restore has: they begin at the Unix time in
// microseconds. It moves the revisions of the backup's roots to the same clock. See core/backup/leap.
const (
	firstRestoredTerm  = 1 << 40
	termsOfRestore     = 100_000
	restoresBefore2020 = 1_577_836_800_000_000 / termsOfRestore
	revisionsOfRestore = 10_000 // by which the clock of revisions advances with each block
)

// RestoreOf returns the number of the restore that has begun the cluster with a term, or 0 if none has.
func RestoreOf(term uint64) int64 {
	if term <= firstRestoredTerm {
		return 0
	}
	return int64(term / termsOfRestore)
}

// firstRevision returns the revision at which a restore would have continued an empty root.
func firstRevision(restore int64) int64 {
	if restore > restoresBefore2020 { // otherwise the clock was not set
		restore -= restoresBefore2020
	}
	return restore * revisionsOfRestore
}

// skipRevisions raises a root at revision 1 to firstRevision, if the cluster was restored. The backup did not have that
// root, but the old cluster or another restore may have had it. Every frontend calls it before it serves, and one succeeds.
func skipRevisions(ctx context.Context, host sdk.Host, super *sdk.ReopeningCaller, config Config) error {
	member, err := host.Status(ctx)
	if err != nil || RestoreOf(member.Term) == 0 {
		return err
	}
	root, revision := string(config.Root), firstRevision(RestoreOf(member.Term))
	marker := fmt.Sprintf("%s/%%restore-%d", root, revision) // no key has such a node; only a write takes a revision
	replies, err := call(ctx, super, []sdk.Op{{Kind: sdk.OpMulti, Ops: []sdk.Op{
		{Kind: sdk.OpCheckRevision, Path: root, Revisions: sdk.Revisions{Modified: 1}},
		{Kind: sdk.OpSetRevision, Path: root, Revisions: sdk.Revisions{Modified: revision}},
		{Kind: sdk.OpPut, Path: marker, Data: []byte{}},
		{Kind: sdk.OpDelete, Path: marker, Version: sdk.AnyVersion},
	}}}, true)
	if err != nil {
		return err
	}
	code, _ := Outcome(&replies[0])
	refusal := Refusal(&replies[0])
	if status.Code(refusal) == codes.Unavailable {
		return refusal
	}
	if refusal != nil && code != sdk.CodeBadVersion {
		config.Log.Warn("etcd's revisions begin at 1, and can repeat those from before the restore: a write was refused",
			"path", marker, "reason", status.Convert(refusal).Message())
	}
	return nil
}

var errRewound = status.Error(codes.Unavailable, "the unused root begins again at revision 1: copy again")

// RewindUnused undoes skipRevisions for a copy of another etcd, unless a client has written below the root. A counter never
// goes back, so it replaces the root with one that has the same ACL. Then it fails with Unavailable, as do all later calls,
// and every frontend opens a new store.
func (s *Store) RewindUnused(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if err := s.Barrier(ctx); err != nil {
		return err
	}
	keys, err := s.Status(ctx)
	if err != nil {
		return Failure(err)
	}
	member, err := s.upkeep.host.Status(ctx)
	if err != nil || keys.Revision != firstRevision(RestoreOf(member.Term)) || keys.Stat.NumChildren > 0 {
		return Failure(err)
	}
	root := string(s.Root)
	replies, err := call(ctx, s.upkeep.super, []sdk.Op{{Kind: sdk.OpMulti, Ops: []sdk.Op{ // the parent may be closed
		{Kind: sdk.OpCheckRevision, Path: root, Revisions: sdk.Revisions{Modified: keys.Revision}},
		{Kind: sdk.OpDelete, Path: root, Version: sdk.AnyVersion},
		{Kind: sdk.OpPut, Path: root, ACL: keys.ACL},
	}}}, false)
	if err != nil {
		return err
	}
	if code, _ := Outcome(&replies[0]); code == sdk.CodeBadVersion || code == sdk.CodeNotEmpty { // a client was quicker
		return nil
	}
	return cmp.Or(Refusal(&replies[0]), errRewound)
}
