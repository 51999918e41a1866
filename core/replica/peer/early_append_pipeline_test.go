package peer

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// Two of raft's messages wait for the reply to an early one, as many as raft's own pipeline has on their way. Raft waits
// with the third until the follower has replied.
func TestThirdMessageOfRaftWaitsForAReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.BeforeAppend(entries(6, 8))
		e.wantSentEarly(t, 6, 8)
		sent := 0
		go func() {
			for i := range uint64(3) {
				e.raftSends(t, 6+i, 6+i)
				sent++
			}
		}()
		synctest.Wait()
		if sent != maxWaiting {
			t.Errorf("raft has sent %d messages, want %d", sent, maxWaiting)
		}
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
		e.wantRaftGets(t, raftReply{6, true, 1}, raftReply{7, true, 1}, raftReply{8, true, 1})
	})
}

// Raft reads no replies any more. When 16 of them wait, the next one closes the pipeline, also raft's own, and raft's next
// message fails, so that raft makes a new pipeline. The leader still sends entries early: its log does not wait for raft.
func TestPipelineClosesWhenRaftReadsNoReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		appendOne := func(index uint64, toRaft bool) {
			e.transport.BeforeAppend(entries(index, index))
			e.wantSentEarly(t, index, index)
			if toRaft {
				e.raftSends(t, index, index)
			}
			e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
			synctest.Wait()
		}
		for i := range uint64(maxReplies + 1) {
			if isClosed(e.inner.closed) {
				t.Fatalf("closed when %d replies wait, want %d", i, maxReplies)
			}
			appendOne(6+i, true)
		}
		if !isClosed(e.inner.closed) {
			t.Fatalf("not closed after %d replies that raft has not read", maxReplies+1)
		}
		appendOne(7+maxReplies, false)
		_, err := e.pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: 1, Entries: entries(30, 30)}, nil)
		if !errors.Is(err, raft.ErrPipelineShutdown) {
			t.Errorf("raft's next message: %v, want %v", err, raft.ErrPipelineShutdown)
		}
	})
}

// Raft sends a message without entries that follows entry 6, which the follower has not acknowledged yet. It waits for that
// ack. The next one is really sent.
func TestEmptyMessageOfRaftDoesNotOvertakeAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		sendEmpty := func(wantSent int) {
			t.Helper()
			_, err := e.pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 6}, new(raft.AppendEntriesResponse))
			if err != nil || len(e.inner.sent) != wantSent {
				t.Errorf("%d messages were really sent, want %d; error %v", len(e.inner.sent), wantSent, err)
			}
		}
		e.transport.BeforeAppend(entries(6, 6))
		e.wantSentEarly(t, 6, 6)
		sendEmpty(0)
		e.wantRaftGets(t)
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
		e.wantRaftGets(t, raftReply{6, true, 1})
		sendEmpty(1)
	})
}
