package peer

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// The append stream of the leader n1 in term 1: entry 6 with the data "abc", its ack, and the notice of its commit. Members
// of different releases exchange these bytes, so they must never change.
const (
	zeros        = "\x00\x00\x00\x00\x00\x00\x00"
	streamHello  = "\x01" + zeros + "\x01" + "\x02n1" + "\x07n1:2888"
	streamEntry  = "\x00\x00\x00\x1c" + zeros + "\x06" + zeros + "\x01" + zeros + "\x00" + "\x00" + "abc"
	streamAppend = zeros + "\x05" + zeros + "\x01" + zeros + "\x04" + "\x00\x00\x00\x20" + streamEntry
	streamAck    = zeros + "\x06" + zeros + "\x01" + zeros + "\x01" + "\x01"
	streamNotice = zeros + "\x06" + zeros + "\x01" + zeros + "\x06" + "\x00\x00\x00\x00"

	// A leader sends the stored notice of entry 6 only after an ack with the flag 4.
	streamStored = zeros + "\x06" + zeros + "\x01" + zeros + "\x04" + "\x40\x00\x00\x00"
)

// earlyMessage has one entry of term 1.
func earlyMessage(index uint64, data []byte) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		Term: 1, PrevLogEntry: index - 1, PrevLogTerm: 1, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: index, Term: 1, Data: data}},
	}
}

// startTransport starts the transport of a node without raft: the test reads its Consumer.
func (n *network) startTransport(t *testing.T, name string) *Transport {
	transport := NewTransport(n.start(t, name, nil, Handlers{}), name, simnet.Addr(name))
	t.Cleanup(func() {
		transport.StopLeading()
		_ = transport.Close()
	})
	return transport
}

// accept plays a follower's raft: it checks the indexes of the entries in the next message and its commit index, and
// returns the function that replies with success.
func accept(t *testing.T, messages <-chan raft.RPC, commit uint64, want ...uint64) (reply func()) {
	t.Helper()
	rpc := <-messages
	req := rpc.Command.(*raft.AppendEntriesRequest)
	var got []uint64
	for _, e := range req.Entries {
		got = append(got, e.Index)
	}
	if !slices.Equal(got, want) || req.LeaderCommitIndex != commit || string(req.ID) != "n1" || string(req.Addr) != "n1:2888" {
		t.Errorf("raft got the entries %d in %+v, want %d and commit %d from n1", got, req, want, commit)
	}
	return func() { rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil) }
}

// The test plays the leader. While the follower writes entry 6, its commit and two more entries arrive. The follower can
// apply entry 6 at once, and writes the others together.
func TestFollowerJoinsWhatArrivesWhileItWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		follower := n.startTransport(t, "n2")
		conn := n.connectAs(t, "n1", "n2", 0xA7)
		mustWrite(t, conn, streamHello+streamAppend)
		written := accept(t, follower.Consumer(), 4, 6)
		mustWrite(t, conn, string(appendMessage(appendMessage([]byte(streamNotice), earlyMessage(7, nil), false), earlyMessage(8, nil), false)))
		settle()
		if got := follower.Received.Committed(5); len(got) != 1 || string(got[0].Data) != "abc" {
			t.Errorf("the follower can apply %+v, want entry 6", got)
		}
		written()
		wantRead(t, conn, streamAck[:ackSize-1]+"\x0d")
		accept(t, follower.Consumer(), 6, 7, 8)()
		wantRead(t, conn, zeros+"\x08"+zeros+"\x01"+zeros+"\x01"+"\x0d")
		_ = follower.Close()
		wantClosed(t, conn, 0)
	})
}

// startStream starts the leader's end of a stream, and returns the other end and the acks, which end with the stream.
func startStream(t *testing.T) (s *appendStream, follower net.Conn, acks chan ack) {
	n := newNetwork(t)
	listener, accepted := n.Listen("n2"), make(chan net.Conn, 1)
	go func() {
		conn, _ := listener.Accept()
		accepted <- conn
	}()
	s, acks = newAppendStream(n.connect(t, "n2")), make(chan ack, 1)
	go func() {
		defer close(acks)
		s.run(t.Context(), func(a ack) { acks <- a })
	}()
	follower = <-accepted
	t.Cleanup(func() { _ = follower.Close() })
	return s, follower, acks
}

// The test plays the follower. After its ack the stream may be silent for any time.
func TestBytesOfTheLeadersAppendStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, follower, acks := startStream(t)
		s.send(earlyMessage(6, []byte("abc")))
		wantRead(t, follower, streamAppend)
		mustWrite(t, follower, streamAck)
		if got, want := <-acks, (ack{end: position{6, 1}, success: true, term: 1}); got != want {
			t.Errorf("ack %+v, want %+v", got, want)
		}
		mustWrite(t, follower, streamAck[:ackSize-1]+"\x02")
		if got := <-acks; got.success {
			t.Errorf("ack %+v, want a refusal", got)
		}
		mustWrite(t, follower, streamAck[:ackSize-1]+"\x05")
		if got := <-acks; !got.success || !got.extended {
			t.Errorf("ack %+v, want the success of a follower that knows the flags", got)
		}
		s.send(mark(&raft.AppendEntriesRequest{PrevLogEntry: 6, PrevLogTerm: 1, LeaderCommitIndex: 4}, storedMark))
		wantRead(t, follower, streamStored)
		wait(time.Hour)
		s.send(commitMessage(raft.AppendEntriesRequest{Term: 1}, 6))
		wantRead(t, follower, streamNotice)
	})
}

// The follower reads nothing. The leader does not wait for it, keeps only the newest of many notices, and ends the stream
// when the first ack is overdue.
func TestLeaderGivesUpAStreamWithoutAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, acks := startStream(t)
		start := time.Now()
		for i := range uint64(1000) {
			if i < 20 {
				s.send(earlyMessage(6+i, nil))
			}
			s.send(commitMessage(raft.AppendEntriesRequest{Term: 1}, 6+i))
			synctest.Wait()
		}
		s.mu.Lock()
		queued := len(s.queue)
		s.mu.Unlock()
		if waited := time.Since(start); waited != 0 || queued > 100*messageHead {
			t.Errorf("the leader waited %v and keeps %d bytes", waited, queued)
		}
		if <-acks; since(start) != rpcTimeout {
			t.Errorf("the stream ended after %v, want %v", since(start), rpcTimeout)
		}
	})
}

func FuzzAppendStream(f *testing.F) {
	f.Add([]byte(streamAppend))
	f.Add([]byte(streamNotice))
	f.Add([]byte(streamStored))
	f.Add(binary.BigEndian.AppendUint32(appendNumbers(nil, 5, 1, 5), flagSums))
	f.Fuzz(func(t *testing.T, data []byte) {
		req, err := readMessage(&frameReader{r: bufio.NewReader(bytes.NewReader(data))}, raft.AppendEntriesRequest{Term: 1})
		if err == nil && !bytes.HasPrefix(data, appendMessage(nil, req, false)) && !bytes.HasPrefix(data, appendMessage(nil, req, true)) {
			t.Errorf("%q was read as %+v", data, req)
		}
	})
}
