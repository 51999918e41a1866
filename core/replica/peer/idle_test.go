package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Only a message that repeats the commit of the whole log waits. A new entry ends its wait at once.
func TestRepeatedMessageOfAnIdleLeaderWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		send := func(what string, commit uint64, wantWait time.Duration, wantSent int) {
			t.Helper()
			start, before := time.Now(), len(e.inner.sent)
			_, err := e.pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5, LeaderCommitIndex: commit}, nil)
			if wait, sent := time.Since(start), len(e.inner.sent)-before; err != nil || wait != wantWait || sent != wantSent {
				t.Errorf("%s: %d sent after %v, want %d after %v; error %v", what, sent, wait, wantSent, wantWait, err)
			}
		}
		send("an entry is not committed", 4, 0, 1)
		send("it still is not", 4, 0, 1)
		send("it is committed", 5, 0, 1)
		send("a repeat", 5, idleDelay, 1)
		time.AfterFunc(time.Millisecond, func() { e.transport.BeforeAppend([]*raft.Log{{Index: 6, Term: 1, Type: raft.LogConfiguration}}) })
		send("an entry comes meanwhile", 5, time.Millisecond, 0)
		send("raft has not seen that entry yet", 5, 0, 1)
	})
}
