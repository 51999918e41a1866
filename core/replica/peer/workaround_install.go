package peer

import (
	"context"
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// Workaround: hashicorp/raft installs every snapshot of the current term, in two cases wrongly.
//
//   - The network has delayed the snapshot, and the follower has caught up meanwhile. Raft sets the state and the member
//     list back. It never reads the newer member lists in its log again, and panics if the log does not reach back to the
//     snapshot.
//   - The node has become a candidate. It takes the snapshot's member list and keeps the size of the old majority, so two of
//     five voters can elect it.
//
// Without it the cluster can have two leaders. No issue of hashicorp/raft is known. Delete this file when raft ignores a
// snapshot that it does not need, and a snapshot ends a candidacy.

var (
	errHasSnapshot = errors.New("this node already has the entries of the snapshot")
	errInstalling  = errors.New("the node is installing a snapshot")
)

// guardInstall changes a message so that raft installs its snapshot only if this node needs it. If the node already has the
// entries, the leader gets a successful reply. The goroutine ends with the reply, or with ctx.
func (l *local) guardInstall(ctx context.Context, message *raft.RPC, req *raft.InstallSnapshotRequest) {
	fromRaft, toLeader := make(chan raft.RPCResponse, 1), message.RespChan
	message.RespChan = fromRaft
	message.Reader = &checkedSnapshot{Reader: message.Reader, check: func() error { return l.needsSnapshot(req) }}
	l.installing.Add(1)
	go func() {
		select {
		case reply := <-fromRaft:
			l.installing.Add(-1)
			if resp, ok := reply.Response.(*raft.InstallSnapshotResponse); ok && errors.Is(reply.Error, errHasSnapshot) {
				resp.Success, reply.Error = true, nil
			}
			toLeader <- reply // has room for one reply
		case <-ctx.Done():
		}
	}()
}

// followsInstall reports whether raft would get a message right after a snapshot, and would not check where its entries
// belong. It would write them to the emptied log, in which the entries behind the snapshot then do not fit.
func (l *local) followsInstall(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) > 0 && l.installing.Load() > 0
}

// checkedSnapshot is the content of a received snapshot. Raft reads it on its main goroutine before it changes anything, so
// no other message comes between the check and the installation.
type checkedSnapshot struct {
	io.Reader
	check func() error // nil after the first Read
}

// Read implements io.Reader. If the check fails, Read discards the content, so that the leader gets the reply.
func (s *checkedSnapshot) Read(p []byte) (int, error) {
	if check := s.check; check != nil {
		s.check = nil
		if refusal := check(); refusal != nil {
			_, err := io.Copy(io.Discard, s.Reader)
			return 0, errors.Join(refusal, err)
		}
	}
	return s.Reader.Read(p)
}

// needsSnapshot returns nil if raft may install a snapshot.
func (l *local) needsSnapshot(req *raft.InstallSnapshotRequest) error {
	if l.State() != raft.Follower {
		return errors.New("a snapshot arrived during an election")
	}
	if req.LastLogIndex <= l.AppliedIndex() || l.termAt(req.LastLogIndex) == req.LastLogTerm {
		return errHasSnapshot
	}
	return l.fits(req.Size)
}
