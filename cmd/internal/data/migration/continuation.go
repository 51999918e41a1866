package migration

import (
	"cmp"
	"time"

	"github.com/grove-coordination/grove/core"
)

// continuation has the zxid and the session IDs with which ZooKeeper starts from an export.
type continuation struct {
	zxid    int64
	renamed map[int64]int64 // the new IDs of sessions, by their old ones
}

// continueExactly returns the continuation of a state that has every write.
func continueExactly(state *core.Detached) continuation { return continuation{zxid: state.Zxid()} }

// continueAfterLoss returns the continuation of a state that lacks writes. A client may hold a lock that the state gives to
// another. So each session gets an unused zxid as its ID: its client learns that it has expired, and its nodes stay for its
// timeout.
func continueAfterLoss(state *core.Detached, now time.Time) continuation {
	c := continuation{zxid: state.RestoredZxid(now), renamed: make(map[int64]int64)}
	sessions, _ := state.Sessions()
	for _, s := range sessions {
		c.zxid++
		c.renamed[s.ID] = c.zxid
	}
	return c
}

// session returns the ID that a session has in ZooKeeper.
func (c continuation) session(id int64) int64 { return cmp.Or(c.renamed[id], id) }
