package replica

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Workaround: raft.NewRaft panics when entries are missing between the newest snapshot and the log, and returns an error
// that has no type when no snapshot can be read (hashicorp/raft, issue 85).
//
// Without it a node with damaged data ends with a stack trace and not with advice. Delete this file when NewRaft returns
// errors that can be compared.

// start starts raft. Both cases become disk.ErrDamaged.
func (r *raftNode) start(conf *raft.Config, fsm *fsm, store *disk.Store, transport *peer.Transport) (err error) {
	defer func() {
		if cause := recover(); cause != nil { // raft has started no goroutine yet
			err = fmt.Errorf("%w: entries behind the newest readable snapshot are missing: %v. %s", disk.ErrDamaged, cause, disk.RecoveryAdvice)
		}
		if err != nil && fsm.halt.newer != nil {
			err = fsm.halt.newer
		}
	}()
	entries := &neededEntries{Store: store, end: r.end}
	votes := noOwnVote{singleVotes{store}, transport.EncodePeer(conf.LocalID, transport.LocalAddr()), func() error { return cannotLead(store) }}
	r.Raft, err = raft.NewRaft(conf, fsm, entries, votes, store.Snapshots(), transport)
	entries.raft.Store(r.Raft)
	if err != nil && strings.Contains(err.Error(), "existing snapshots") {
		err = fmt.Errorf("%w: no snapshot can be read. %s", disk.ErrDamaged, disk.RecoveryAdvice)
	}
	return err
}
