package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// A transaction is begun again when others have written what it has read: so often, after a pause that is random, so
// that they do not meet again, and ever longer.
const (
	attempts   = 50
	firstPause = time.Millisecond // doubled
	lastPause  = 64 * time.Millisecond
)

var (
	errAgain = errors.New("somebody else was faster")
	errBusy  = errors.New("too many others write the same keys")
)

// refusal is what goes to the client, while the connection goes on.
type refusal string

func (r refusal) Error() string { return string(r) }

// refused returns the refusal for a reply of the tree. It has the reason of a rule.
func refused(key string, m *sdk.Message) error {
	code := outcome(*m)
	if why := m.Result.Refusal; why != nil && why.Validator != "" {
		return refusal("ERR " + why.Error())
	}
	switch code {
	case sdk.CodeNoAuth:
		if why := m.Result.Refusal; why != nil { // it names the missing grant or role
			return refusal(fmt.Sprintf("NOPERM %s: %v: %s", key, code, why.Reason))
		}
		return refusal(fmt.Sprintf("NOPERM %s: %v", key, code))
	case sdk.CodeAuthRequired:
		return refusal("NOAUTH Authentication required.")
	}
	return refusal(fmt.Sprintf("ERR %s: %v", key, code))
}

// caller asks the tree, and waits for the answers, which come in order.
type caller interface {
	CallAll(ctx context.Context, ops ...sdk.Op) ([]sdk.Message, error)
}

// tx is one command, or all of MULTI … EXEC: it reads nodes when they are asked for, keeps what is to be written, and
// writes it at once, if nothing that it has read was changed since. A node without data, such as one that is only there
// for those below it, is no value.
type tx struct {
	ctx     context.Context
	tree    caller
	keys    keys
	entries map[string]*entry // by key
	order   []*entry
}

// entry is a key that the transaction has to do with.
type entry struct {
	key, path string
	there     bool   // the node is
	children  bool   // it has some
	mzxid     int64  // of the node's last write
	value     []byte // nil for none: as the transaction sees it
	lease     int64  // with which the value expires, 0 for none: as the transaction sees it
	newLease  bool   // the transaction has chosen the lease
	read      bool   // its outcome rests on the value
	written   bool
}

// transact runs do, and again when others were faster, and returns what it returned last.
func transact(ctx context.Context, tree caller, k keys, do func(*tx) (reply, error)) (reply, error) {
	for attempt := range attempts {
		if err := wait(ctx, attempt); err != nil {
			return nil, err
		}
		t := newTx(ctx, tree, k)
		out, err := do(t)
		if err == nil {
			err = t.commit()
		}
		if !errors.Is(err, errAgain) {
			return out, err
		}
	}
	return nil, refusal("ERR " + errBusy.Error())
}

func newTx(ctx context.Context, tree caller, k keys) *tx {
	return &tx{ctx: ctx, tree: tree, keys: k, entries: map[string]*entry{}}
}

// wait is the pause before the attempt with this number, none before the first.
func wait(ctx context.Context, attempt int) error {
	if attempt == 0 {
		return nil
	}
	select {
	case <-time.After(rand.N(min(firstPause<<min(attempt, 16), lastPause))):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *tx) entry(key string) (*entry, error) {
	if e := t.entries[key]; e != nil {
		return e, nil
	}
	path, err := t.keys.path(key)
	if err != nil {
		return nil, refusal("ERR " + err.Error())
	}
	replies, err := t.tree.CallAll(t.ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
	if err != nil {
		return nil, err
	}
	e := &entry{key: key, path: path}
	switch m := replies[0]; m.Code {
	case sdk.OK:
		e.there, e.children, e.mzxid = true, m.Result.Stat.NumChildren > 0, m.Result.Stat.Mzxid
		e.value, e.lease = m.Result.Data, m.Result.Attributes.Lease
	case sdk.CodeNoNode:
	default:
		return nil, refused(key, &m)
	}
	t.entries[key] = e
	t.order = append(t.order, e)
	return e, nil
}

// get is the value of a key, nil for none.
func (t *tx) get(key string) ([]byte, error) {
	e, err := t.entry(key)
	if err != nil {
		return nil, err
	}
	e.read = true
	return e.value, nil
}

// set writes a value, nil for none. It expires with the lease: 0 for never, or sdk.KeepLease for as before.
func (t *tx) set(key string, value []byte, lease int64) error {
	e, err := t.entry(key)
	if err != nil {
		return err
	}
	e.value, e.written = value, true
	if _, ours := endOf(lease); ours {
		lease += t.keys.user
	}
	if lease != sdk.KeepLease {
		e.lease, e.newLease = lease, true
	}
	return nil
}

// commit writes what is to be written. A single key that is only read is as it was when it was read.
func (t *tx) commit() error {
	if len(t.order) == 0 || len(t.order) == 1 && !t.order[0].written {
		return nil
	}
	replies, err := t.send()
	if err != nil {
		return err
	}
	grants, multi := replies[:len(replies)-1], replies[len(replies)-1]
	switch outcome(multi) {
	case sdk.OK:
		return nil
	case sdk.CodeNoLease:
		for _, m := range grants {
			if m.Code != sdk.OK && m.Code != sdk.CodeNodeExists {
				return refused("lease", &m)
			}
		}
		return errAgain // it has ended meanwhile
	case sdk.CodeBadVersion, sdk.CodeNoNode, sdk.CodeNodeExists, sdk.CodeNotEmpty:
		return errAgain
	default:
		return refused("transaction", &multi)
	}
}

// send returns the replies to the grants and to the multi. If a lease takes no keys, it tries spare ones.
func (t *tx) send() ([]sdk.Message, error) {
	for spares := 0; ; spares++ {
		replies, err := t.tree.CallAll(t.ctx, append(t.grants(), sdk.Op{Kind: sdk.OpMulti, Ops: t.ops()})...)
		existed := slices.ContainsFunc(replies, func(m sdk.Message) bool { return m.Code == sdk.CodeNodeExists })
		if err != nil || !existed || outcome(replies[len(replies)-1]) != sdk.CodeNoLease || spares == maxSpares {
			return replies, err
		}
		for _, e := range t.order {
			if e.newLease && e.lease > 0 {
				e.lease = spareOf(e.lease)
			}
		}
	}
}

// outcome is the code of a write, of a multi that of the operation it failed at.
func outcome(m sdk.Message) sdk.Code {
	for _, r := range m.Result.Multi {
		if r.Kind == sdk.OpError && r.Code != sdk.OK {
			return r.Code
		}
	}
	return m.Code
}

// grants returns the operations that create the leases which the transaction has chosen.
func (t *tx) grants() (ops []sdk.Op) {
	for _, e := range t.order {
		if e.newLease && e.lease > 0 && !slices.ContainsFunc(ops, func(op sdk.Op) bool { return op.Lease == e.lease }) {
			ops = append(ops, grant(e.lease))
		}
	}
	return ops
}

// ops returns the operations of the transaction. The puts come last, because they create the missing parents, and these may
// be keys that the transaction checks or deletes.
func (t *tx) ops() []sdk.Op {
	var checks, deletes, puts []sdk.Op
	for _, e := range t.order {
		if e.read && e.there {
			checks = append(checks, sdk.Op{Kind: sdk.OpCheckZxid, Path: e.path, Zxid: e.mzxid})
		} else if e.read {
			checks = append(checks, sdk.Op{Kind: sdk.OpCheckAbsent, Path: e.path})
		}
		switch {
		case !e.written, e.value == nil && !e.there:
		case e.value == nil && !e.children:
			deletes = append(deletes, sdk.Op{Kind: sdk.OpDelete, Path: e.path, Version: sdk.AnyVersion})
		case e.newLease:
			puts = append(puts, sdk.Op{Kind: sdk.OpPut, Path: e.path, Data: e.value, Lease: e.lease})
		default:
			puts = append(puts, sdk.Op{Kind: sdk.OpPut, Path: e.path, Data: e.value, Lease: sdk.KeepLease})
		}
	}
	return slices.Concat(checks, deletes, puts)
}
