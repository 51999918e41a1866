package replica

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// Workaround: raft.NewRaft panics when entries are missing between the newest snapshot and the log, and returns an error
// that has no type when no snapshot can be read (hashicorp/raft, issue 85).
//
// Without it a node with damaged data ends with a stack trace and not with advice. Delete this file when NewRaft returns
// errors that can be compared.

// startRaft starts raft. Both cases become disk.ErrDamaged.
func (l *Log) startRaft(conf *raft.Config) (err error) {
	defer func() {
		if cause := recover(); cause != nil { // raft has started no goroutine yet
			err = fmt.Errorf("%w: entries behind the newest readable snapshot are missing: %v. %s", disk.ErrDamaged, cause, disk.RecoveryAdvice)
		}
		if err != nil && l.fsm.halt.newer != nil {
			err = l.fsm.halt.newer
		}
	}()
	entries := &neededEntries{Store: l.store, log: l}
	votes := noOwnVote{singleVotes{l.store}, l.transport.EncodePeer(conf.LocalID, l.transport.LocalAddr()), l.lacksEntries}
	l.raft, err = raft.NewRaft(conf, l.fsm, entries, votes, l.store.Snapshots(), l.transport)
	entries.raft.Store(l.raft)
	if err != nil && strings.Contains(err.Error(), "existing snapshots") {
		err = fmt.Errorf("%w: no snapshot can be read. %s", disk.ErrDamaged, disk.RecoveryAdvice)
	}
	return err
}
