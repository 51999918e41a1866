package leasetime

import (
	"encoding/binary"
	"errors"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// A question is a list of requests. Each is its length as 4 bytes, and a record of the kind txn.Write with the identities
// of the client and an sdk.OpRenewLease. Its Seq is renews, or 0 if it only asks for the time. The answer has a renewal for
// each request: its age, or -1 for none, and its wall time, with 8 bytes each. Numbers are big endian.
const (
	renews      = 1
	renewalSize = 16
	noRenewal   = -1
)

var (
	errQuestion = errors.New("the question about leases cannot be read")
	errAnswer   = errors.New("the answer about leases cannot be read")
	errStopped  = errors.New("this member does not keep the time of leases")
)

// renewal says when a lease was renewed last, in milliseconds.
type renewal struct {
	age  int64 // negative if sdk.OpSetLeaseEnd has given the lease more than its time to live
	wall int64 // by the leader's clock
}

func appendRequest(dst []byte, who []sdk.Identity, id int64, renew bool) []byte {
	record := txn.Txn{Kind: txn.Write, Identities: who, Op: sdk.Op{Kind: sdk.OpRenewLease, Lease: id}}
	if renew {
		record.Seq = renews
	}
	start := len(dst) + 4
	dst = txn.Append(append(dst, 0, 0, 0, 0), &record)
	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst
}

// Answer answers the question of an Asker on the leader of a term. The caller holds the state.
func (t *Timer) Answer(term uint64, state *fsm.State, question []byte) (answer []byte, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term != term {
		return nil, errStopped
	}
	var decoder txn.Decoder
	var request txn.Txn
	for now, wall := t.now(), t.Now().UnixMilli(); len(question) > 0; {
		if len(question) < 4 || int64(binary.BigEndian.Uint32(question)) > int64(len(question)-4) {
			return nil, errQuestion
		}
		end := 4 + binary.BigEndian.Uint32(question)
		if err := decoder.Decode(question[4:end], &request); err != nil {
			return nil, errors.Join(errQuestion, err)
		}
		question = question[end:]
		r, ok := renewal{}, request.Seq != renews
		if !ok {
			_, code := use(state, request.Identities, request.Op.Lease)
			ok = code == sdk.OK
		}
		if ok {
			r, ok = t.look(request.Op.Lease, request.Seq == renews, now, wall)
		}
		if !ok {
			r.age = noRenewal
		} else if r.age == noRenewal {
			r.age = 0
		}
		answer = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(answer, uint64(r.age)), uint64(r.wall))
	}
	return answer, nil
}

// use checks a renewal as Apply does, and returns its reply.
func use(state *fsm.State, who []sdk.Identity, id int64) (sdk.Result, sdk.Code) {
	if state.Accounts.Version() > 0 && !state.Accounts.Valid(who) {
		return sdk.Result{}, sdk.CodeNoAuth
	}
	return tree.UseLease(state.Tree, who, id)
}

// renewalAt returns the renewal for one request of a question.
func renewalAt(answer []byte, i int) (r renewal, ok bool) {
	answer = answer[i*renewalSize:]
	r = renewal{age: int64(binary.BigEndian.Uint64(answer)), wall: int64(binary.BigEndian.Uint64(answer[8:]))}
	return r, r.age != noRenewal
}
