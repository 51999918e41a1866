package peer

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/coretest/probe"
)

// Workaround: raft handles a heartbeat on the goroutine of its connection, beside its main goroutine, and may store the
// heartbeat's term there. If the main goroutine stores a newer term at the same time, the term goes back (hashicorp/raft,
// issue 695). The member then votes in one term and acknowledges entries of an earlier one.
//
// Without this file the cluster can lose acknowledged writes. Delete it when raft changes its term on one goroutine only.
//
// Here only the main goroutine handles heartbeats. But it waits for the disk, and a leader steps down when the replies to
// its heartbeats are late. So the transport itself replies to a heartbeat of the present term, and gives raft a copy. That
// reply changes nothing, and it is true: raft has the newer term in memory before it votes in it.

// SetHeartbeatHandler implements raft.Transport. It ignores raft's handler.
func (t *Transport) SetHeartbeatHandler(besideMain func(raft.RPC)) {
	if planted.Is("heartbeat-beside-main") {
		t.NetworkTransport.SetHeartbeatHandler(besideMain)
		return
	}
	t.NetworkTransport.SetHeartbeatHandler(t.answerHeartbeat)
}

// answerHeartbeat replies to a heartbeat of the present term, and leaves any other to raft.
func (t *Transport) answerHeartbeat(heartbeat raft.RPC) {
	if t.ctx.Err() != nil { // raft has ended, but the port still accepts its connections
		heartbeat.Respond(new(raft.AppendEntriesResponse), raft.ErrTransportShutdown)
		return
	}
	req, l := heartbeat.Command.(*raft.AppendEntriesRequest), t.local.Load()
	t.lastHeartbeat.Store(new(time.Now()))
	condition := t.ownCondition()
	if condition.DiskHangs {
		heartbeat.Respond(new(raft.AppendEntriesResponse), errDiskHangs)
		return
	}
	if t.refuseWhilePaused(heartbeat, req) {
		return
	}
	if l == nil || l.CurrentTerm() != req.Term {
		select {
		case t.messages <- heartbeat:
		case <-t.ctx.Done():
		}
		return
	}
	probe.Count(probe.HeartbeatReply)
	t.copyToRaft(req)
	reply := &raft.AppendEntriesResponse{RPCHeader: t.appendHeader(req.Term).RPCHeader, Term: req.Term, Success: true}
	if condition.CutOff {
		reply.Addr = []byte(cutOffMark)
	}
	heartbeat.Respond(reply, nil)
}

// copyToRaft gives raft a message that the transport has answered. It drops the message if many others wait for raft.
func (t *Transport) copyToRaft(req *raft.AppendEntriesRequest) {
	if len(t.messages) >= maxMessages/2 {
		return
	}
	select {
	case t.messages <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
}
