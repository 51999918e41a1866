package coretest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// This file runs on the virtual time of testing/synctest.

// tick is how often the nodes report sessions, and the leader looks for those that have expired.
const tick = timeout / 8

// visitor is a client whose session has a mark. It tells lives what each reply promises.
type visitor struct {
	cluster *Cluster
	lives   *lives
	rand    *rand.Rand
	timeout time.Duration // that it asks for

	conn *connection // nil while it has none
	info sdk.SessionInfo
	life *life // nil while it has no session
	seen int64 // the zxid of the last reply
}

// connect resumes the session at a node, or opens one and creates its mark.
func (v *visitor) connect(ctx context.Context, node int) bool {
	v.hangUp()
	login := sdk.Login{Timeout: v.timeout, LastZxid: v.seen}
	if v.life != nil {
		login.SessionID, login.Password = v.info.ID, v.info.Password[:]
		defer v.lives.touch(v.life)
	}
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	sent := time.Now()
	conn, err := v.cluster.connect(limited, node, login)
	if errors.Is(err, sdk.ErrNoSession) {
		v.lives.end(v.life, 0)
		v.life = nil
	}
	if err != nil {
		return false
	}
	v.conn, v.info = conn, conn.Info()
	if v.life != nil {
		v.lives.grant(v.life, sent, v.timeout, "resuming it")
		return true
	}
	v.life = v.lives.begin("session", v.info.ID)
	v.lives.grant(v.life, sent, v.timeout, "opening it")
	mark, second := create(v.life.mark), create(v.life.mark+"-") // no node of the session may stay
	mark.Mode, second.Mode = sdk.ModeEphemeral, sdk.ModeEphemeralSequential
	return v.call(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{mark, second}}) != nil
}

// connectAnywhere connects to a random node, unless the visitor has a connection. It pauses after a failure.
func (v *visitor) connectAnywhere(ctx context.Context) bool {
	if v.conn != nil || v.connect(ctx, v.rand.IntN(v.cluster.Size())) {
		return true
	}
	time.Sleep(50 * time.Millisecond)
	return false
}

// call sends requests, and returns their replies. If one is missing, it hangs up and returns nil.
func (v *visitor) call(ctx context.Context, ops ...sdk.Op) []sdk.Message {
	if v.conn == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	sent := time.Now()
	replies := exchange(ctx, v.conn, ops)
	v.lives.touch(v.life)
	for _, reply := range replies {
		v.answered(sent, reply)
	}
	if len(replies) < len(ops) {
		v.hangUp()
		return nil
	}
	return replies
}

// answered takes a reply. A ZooKeeper client counts on its session for two thirds of the timeout after it. The whole timeout
// is not certain, because the server may die before it has reported the request.
func (v *visitor) answered(sent time.Time, reply sdk.Message) {
	v.seen = max(v.seen, reply.Zxid)
	v.lives.promise(v.life, sent.Add(2*v.timeout/3), "the reply to "+reply.Kind.String())
}

func (v *visitor) hangUp() {
	if v.conn != nil {
		_ = v.conn.Close() // never fails
		v.conn = nil
	}
}

// abandon leaves the session to expire.
func (v *visitor) abandon() {
	v.hangUp()
	v.life = nil
}

// closeSession ends the session.
func (v *visitor) closeSession(ctx context.Context) {
	v.lives.release(v.life)
	if replies := v.call(ctx, sdk.Op{Kind: sdk.OpCloseSession}); replies != nil {
		v.lives.closed(v.life, replies[0].Zxid)
	}
	v.abandon()
}

// move resumes the session at a node while its connection is open. A write on the old connection must then have no effect.
// The caller closes that connection.
func (v *visitor) move(ctx context.Context, node int) (old *connection) {
	old = v.conn
	if v.conn = nil; v.connect(ctx, node) {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		defer cancel()
		exchange(ctx, old, []sdk.Op{create(forbiddenMark)})
	}
	return old
}

// guessPassword tries to resume the session with a wrong password.
func (v *visitor) guessPassword(ctx context.Context, node int) {
	ctx, cancel := context.WithTimeout(ctx, tick)
	defer cancel()
	wrong := v.info.Password
	wrong[v.rand.IntN(len(wrong))]++
	if conn, err := v.cluster.connect(ctx, node, sdk.Login{SessionID: v.info.ID, Password: wrong[:], Timeout: v.timeout}); err == nil {
		_ = conn.Close() // never fails
		v.lives.violated(fmt.Errorf("a wrong password resumes session %#x", v.info.ID))
	}
}

// run pings, writes, moves and stays away until ctx ends. It often returns at about the moment at which the session expires.
func (v *visitor) run(ctx context.Context) {
	defer v.hangUp()
	for ctx.Err() == nil {
		if !v.connectAnywhere(ctx) {
			continue
		}
		switch node := v.rand.IntN(v.cluster.Size()); v.rand.IntN(12) {
		case 0:
			v.closeSession(ctx)
		case 1:
			v.abandon()
		case 2, 3:
			_ = v.move(ctx, node).Close() // never fails
		case 4:
			v.guessPassword(ctx, node)
		case 5:
			v.hangUp()
			fallthrough
		case 6:
			pause(ctx, v.timeout+upTo(v.rand, 2*tick))
		case 7:
			v.call(ctx, set(v.life.mark, ""))
		default:
			v.call(ctx, sdk.Op{Kind: sdk.OpPing})
			pause(ctx, upTo(v.rand, v.timeout/2))
		}
	}
}

// lessee is a client whose lease has a mark. The lease belongs to none of the sessions of its visitor.
type lessee struct {
	*visitor
	ttl time.Duration

	lease int64
	held  *life // nil while it has no lease
}

// rounding is what a lease may lose because the cluster counts whole milliseconds.
const rounding = 5 * time.Millisecond

// grant gets a lease, and attaches its mark. The mark first belongs to another lease, whose end must not delete it.
func (l *lessee) grant(ctx context.Context) {
	grant, sent := sdk.Op{Kind: sdk.OpGrantLease, TTL: l.ttl.Milliseconds()}, time.Now()
	replies := l.call(ctx, grant, grant)
	if replies == nil || replies[0].Code != sdk.OK || replies[1].Code != sdk.OK {
		return
	}
	other := replies[0].Result.Attributes.Lease
	l.lease = replies[1].Result.Attributes.Lease
	l.held = l.lives.begin("lease", l.lease)
	l.lives.grant(l.held, sent.Add(-rounding), l.ttl, "granting it")
	replies = l.call(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
		{Kind: sdk.OpPut, Path: l.held.mark, Lease: other}, {Kind: sdk.OpPut, Path: l.held.mark, Lease: l.lease},
	}}, sdk.Op{Kind: sdk.OpRevokeLease, Lease: other})
	if replies == nil {
		l.held = nil
	}
}

// renew renews the leases of lessees in the session of a visitor.
func renew(ctx context.Context, v *visitor, lessees ...*lessee) {
	var ops []sdk.Op
	for _, l := range lessees {
		ops = append(ops, sdk.Op{Kind: sdk.OpRenewLease, Lease: l.lease})
	}
	sent := time.Now()
	replies := v.call(ctx, ops...)
	for i, l := range lessees {
		switch v.lives.touch(l.held); {
		case replies == nil:
		case replies[i].Code == sdk.OK:
			v.lives.grant(l.held, sent.Add(-rounding), l.ttl, "renewing it")
		case replies[i].Code == sdk.CodeNoLease:
			v.lives.end(l.held, 0)
			l.held = nil
		}
	}
}

// revoke ends the lease.
func (l *lessee) revoke(ctx context.Context) {
	l.lives.release(l.held)
	if replies := l.call(ctx, sdk.Op{Kind: sdk.OpRevokeLease, Lease: l.lease}); replies != nil && replies[0].Code == sdk.OK {
		l.lives.closed(l.held, replies[0].Zxid)
	}
	l.held = nil
}

// run gets, renews and revokes leases until ctx ends. It often renews at about the moment at which the lease ends.
func (l *lessee) run(ctx context.Context) {
	defer l.hangUp()
	for ctx.Err() == nil {
		switch choice := l.rand.IntN(10); {
		case !l.connectAnywhere(ctx):
		case l.held == nil:
			l.grant(ctx)
			pause(ctx, upTo(l.rand, tick))
		case choice == 0:
			l.revoke(ctx)
		case choice == 1:
			l.held = nil
		case choice == 2:
			l.closeSession(ctx)
		case choice < 6:
			renew(ctx, l.visitor, l)
			pause(ctx, l.ttl+upTo(l.rand, tick))
		default:
			renew(ctx, l.visitor, l)
			l.hangUp()
			pause(ctx, upTo(l.rand, l.ttl))
		}
	}
}

// upTo returns a random duration.
func upTo(r *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(most)))
}

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
