package peer

import (
	"context"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// Workaround: raft's leader sends a snapshot to a follower whose next entry it no longer has. The follower may have that
// entry and more, when only its replies were lost. Raft then deletes the follower's whole log, also the entries that the
// follower has acknowledged, and continues as if they were there (hashicorp/raft, issue 697).
//
// Without it the cluster can lose acknowledged writes. Delete this file when raft keeps the entries behind an installed
// snapshot; see also disk/workaround_truncate.go.

// InstallSnapshot implements raft.Transport. It first asks the follower, with an AppendEntries message without entries,
// whether it has the last entry of the snapshot. If so, the follower needs nothing of the snapshot. A follower whose log
// ends behind the snapshot and that does not have this entry gets no snapshot either, unless it reports that the end
// of its log was never committed (workaround_conflict.go).
func (t *Transport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	question := raft.AppendEntriesRequest{
		RPCHeader: req.RPCHeader, Term: req.Term, PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm,
	}
	var has raft.AppendEntriesResponse
	switch err := t.named.AppendEntries(id, to, &question, &has); {
	case err != nil:
		ctx, cancel := context.WithTimeout(t.ctx, maxSnapshotWait)
		defer cancel()
		if t.awaitFollower(ctx, req.Term, id) {
			return t.InstallSnapshot(id, to, req, resp, data) // an error would begin one of raft's pauses
		}
		return err
	case has.Success || has.Term > req.Term:
		*resp = raft.InstallSnapshotResponse{RPCHeader: has.RPCHeader, Term: has.Term, Success: has.Success}
		return nil
	case has.LastLog > req.LastLogIndex:
		return fmt.Errorf("%s has %d entries, more than the snapshot with %d", id, has.LastLog, req.LastLogIndex)
	}
	return t.named.InstallSnapshot(id, to, req, resp, data)
}
