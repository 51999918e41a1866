package session

import (
	"context"

	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// leaseAsker asks the leader about the leases of clients. The Core of a server implements it through
// core/session/leasetime.Asker, which describes the methods.
type leaseAsker interface {
	RenewLeases(ctx context.Context, renewals []txn.Txn) []*sdk.Message
	LastRenewal(ctx context.Context, id int64) int64
}

// maxRenewals is the number of renewals that a session sends to the leader at once.
const maxRenewals = 256

// RenewsLeases reports whether the client has used this connection to renew a lease.
func (s *Served) RenewsLeases() bool { return s.renews.Load() }

// asksLeader reports whether the leader's memory has the answer to an operation of a kind. The caller holds no lock.
func (s *Served) asksLeader(op *sdk.Op, kind sdk.OpKind) bool {
	return op.Kind == kind && s.leases != nil && !s.info.ReadOnly
}

// lastRenewal returns the Mtime for the reply to an sdk.OpGetLease, or 0 for that of the node.
func (s *Served) lastRenewal(ctx context.Context, op *sdk.Op) int64 {
	if !s.asksLeader(op, sdk.OpGetLease) || op.Version == sdk.AnyVersion {
		return 0
	}
	wait, done := s.waitForNode(ctx)
	defer done()
	return s.leases.LastRenewal(wait, op.Lease)
}

// nextRenewals returns the records of the ready write and of the renewals that follow it, up to the next other write. The
// caller holds Served.mu.
func (r *rejudger) nextRenewals() (records [][]byte) {
	for p := range r.s.waiting.all() {
		if p.state != unjudged {
			continue
		}
		if !p.renews || len(records) == maxRenewals {
			break
		}
		records = append(records, p.record)
	}
	return records
}

// renew has the leader carry out renewals, and answers them. It leaves those in the queue that must go through the log. No
// write of the session is in the log meanwhile.
func (r *rejudger) renew(life context.Context, records [][]byte) {
	replies := make([]*sdk.Message, len(records))
	var admitted []txn.Txn
	for i, record := range records {
		t := decode(record)
		if refusal := r.s.gate.JudgeEagerly(life, t.Identities, &t.Op, beforeReady{r.s}).Refusal; refusal != nil {
			replies[i] = new(refused(&t.Op, refusal))
		} else {
			admitted = append(admitted, *t)
		}
	}
	answers := r.s.leases.RenewLeases(life, admitted)
	r.s.core.RLock()
	defer r.s.core.RUnlock()
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	now := Elapsed()
	for p := range r.s.waiting.all() {
		if len(replies) == 0 {
			break
		}
		if p.state != unjudged {
			continue
		}
		reply := replies[0]
		if replies, p.renews = replies[1:], false; reply == nil {
			reply, answers = answers[0], answers[1:]
		}
		if reply != nil {
			r.s.settle(p, reply, now)
		}
	}
	r.s.answerFront()
	r.s.wakeFrontend()
}
