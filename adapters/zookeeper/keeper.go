package zookeeper

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// The other paths that ClickHouse reads after wire.KeeperFlagsPath.
const (
	keeperRoot     = "/keeper"
	keeperSizePath = keeperRoot + "/max_request_size"
	keeperZonePath = keeperRoot + "/availability_zone"
)

// maxKeeperFrame is the length of the longest request that ClickHouse is told to send. It has one limit for all requests, so
// this is that of a multiRead. A write above Config.FrameLimit is read and refused.
const maxKeeperFrame = 64 << 20

// keeperFlags has an operation that each of Keeper's feature flags needs, by the number of the flag.
var keeperFlags = [...]sdk.OpKind{
	0:  sdk.OpFilteredList,
	1:  sdk.OpKeeperMultiRead,
	2:  sdk.OpCheckNotExists,
	3:  sdk.OpCreateIfNotExists,
	4:  sdk.OpRemoveRecursive,
	5:  sdk.OpKeeperMultiRead, // with watches
	6:  sdk.OpCheckStat,
	7:  sdk.OpAddWatch,
	8:  sdk.OpCreate2,
	9:  sdk.OpTryRemove,
	10: sdk.OpListWithData,
	11: sdk.OpListRecursive,
	12: sdk.OpCreateTTL,
	13: sdk.OpCreateContainer,
	14: sdk.OpGetData, // of keeperSizePath
}

// leveled is a host that has Keeper's operations, which is the core itself. The host of a plugin is none.
type leveled interface{ Level() int }

// keeper decides whether a connection speaks the protocol of ClickHouse Keeper; DESIGN.md has the reasons. The reader of the
// connection uses it, and its outlet calls only answer.
type keeper struct {
	host     leveled // nil: the connection does not get the operations
	readOnly bool    // the session is
	on       bool    // the client was told of the operations
	busy     bool    // it has sent something that ClickHouse does not send before it asks for them

	clickHouse atomic.Bool                    // the client is taken for ClickHouse; the outlet sets it, and the reader clears it
	asked      atomic.Pointer[keeperQuestion] // the last one; the reader waits for its answer
	multis     openMultis
}

// keeperQuestion is a getData of a path that Keeper has. The outlet changes its reply, and owns it until it closes answered.
type keeperQuestion struct {
	value    []byte // nil: there is no such node
	foreign  bool   // it asks for the operations as ClickHouse does
	looking  bool   // the next reply is that to the look for /keeper
	ownRoot  bool   // the tree has a node /keeper of an application
	told     bool   // the client got the value
	answered chan struct{}
}

// decode decodes a request in the form that the connection has.
func (k *keeper) decode(kind sdk.OpKind, body []byte, op *sdk.Op) error {
	var err error
	if k.on {
		err = wire.DecodeKeeperRequest(kind, body, op)
	} else {
		err = wire.DecodeRequest(kind, body, op)
	}
	if err != nil || !k.clickHouse.Load() {
		return err
	}
	for i := range op.Ops {
		k.noticeKind(op.Ops[i].Kind)
	}
	if k.on && k.clickHouse.Load() {
		openEmptyACLs(op)
	}
	return nil
}

// noticeKind stops taking the client for ClickHouse if it sends one of Grove's own operations, which ClickHouse lacks.
func (k *keeper) noticeKind(kind sdk.OpKind) {
	if kind.IsExtension() {
		k.clickHouse.Store(false)
	}
}

// works reports whether the connection can use an operation.
func (k *keeper) works(kind sdk.OpKind) bool {
	return !k.readOnly || !kind.Writes()
}

// notice looks at a request, and returns the question that it asks, or nil.
func (k *keeper) notice(xid int32, op *sdk.Op) *keeperQuestion {
	var value []byte
	switch {
	case op.Kind == sdk.OpAuth, op.Kind == sdk.OpSASL, op.Kind == sdk.OpPing:
		return nil
	case op.Kind != sdk.OpGetData || op.Watch:
		k.busy = true
		return nil
	case k.host == nil && wire.AsksForKeeper(op): // ClickHouse gets no operations, but its codes
	case op.Path == wire.KeeperFlagsPath:
		value = make([]byte, 2)
		for flag, needs := range keeperFlags {
			if k.works(needs) {
				value[flag/8] |= 0x80 >> (flag % 8)
			}
		}
	case op.Path == wire.KeeperVersionPath: // version N has the first N flags
		if value = []byte("2"); k.works(sdk.OpCheckNotExists) {
			value = []byte("3")
		}
	case op.Path == keeperSizePath && k.on:
		value = []byte(strconv.Itoa(maxKeeperFrame))
	case op.Path == keeperZonePath && k.on:
	default:
		k.busy = true
		return nil
	}
	return &keeperQuestion{value: value, foreign: k.asksAsClickHouse(xid, op), answered: make(chan struct{})}
}

// asksAsClickHouse reports whether a request is the one by which ClickHouse asks for Keeper's operations. It sends only
// its login before that.
func (k *keeper) asksAsClickHouse(xid int32, op *sdk.Op) bool {
	return !k.busy && xid != wire.XidGrove && wire.AsksForKeeper(op)
}

// refuseLogin returns the code for a request of a client that lacks a required login.
func (k *keeper) refuseLogin(h wire.RequestHeader, body []byte) sdk.Code {
	var op sdk.Op
	if h.Kind == sdk.OpGetData && wire.DecodeRequest(h.Kind, body, &op) == nil && k.asksAsClickHouse(h.Xid, &op) {
		return forClickHouse(sdk.CodeAuthRequired)
	}
	return sdk.CodeAuthRequired
}

// openEmptyACLs gives the open ACL to each operation that has an empty one, which in Keeper allows everything.
func openEmptyACLs(op *sdk.Op) {
	if op.Kind.Info().Request.ACL && len(op.ACL) == 0 {
		op.ACL = append(op.ACL, sdk.OpenACL()...)
	}
	for i := range op.Ops {
		openEmptyACLs(&op.Ops[i])
	}
}

// askKeeper prepares the outlet for the reply to a question. Unless the client behaves like ClickHouse, it first submits a
// look for an application's own /keeper.
func (c *conn) askKeeper(ctx context.Context, session sdk.Session, q *keeperQuestion, clock uint64) error {
	k := &c.out.keeper
	looks := k.busy && !k.on
	q.looking = looks
	k.asked.Store(q)
	if !looks {
		return nil
	}
	c.stats.CountRequests(1, clock) // its reply is counted too
	return session.Submit(ctx, cookie.New(0, cookie.Keeper, clock), &sdk.Op{Kind: sdk.OpExists, Path: keeperRoot})
}

// awaitKeeper waits until a question is answered, because the form of the next request depends on that.
func (c *conn) awaitKeeper(ctx context.Context) error {
	k := &c.out.keeper
	select {
	case <-k.asked.Load().answered:
		k.on = k.on || k.asked.Load().told
		return nil
	case <-c.out.gone:
		return sdk.ErrSessionClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// answer changes a reply for ClickHouse. It reports false for a reply that the client must not get. The outlet adds the
// results of the skipped operations of a multi.
func (k *keeper) answer(m *sdk.Message) (send bool, skipped int) {
	if isForKeeper(m) {
		// The kind does not tell a multi from a question, because each refusal of the gate is an OpError. The order does: the
		// reader submits nothing behind an open question.
		parts, isMulti := k.multis.take()
		if isMulti {
			skipped = blameFirst(m, parts)
		} else if !k.answerQuestion(m) {
			return false, 0
		}
	}
	if k.clickHouse.Load() {
		translateForClickHouse(m)
	}
	return true, skipped
}

// answerQuestion gives a getData Keeper's value if the tree has no node there, or the client has no role for it. It reports
// false for the reply to the look for /keeper.
func (k *keeper) answerQuestion(m *sdk.Message) (send bool) {
	q := k.asked.Load()
	missing := m.Code == sdk.CodeNoNode || m.Result.Refusal != nil && m.Result.Refusal.NoRole
	if q.looking {
		q.looking, q.ownRoot = false, !missing
		return false
	}
	if q.foreign && (missing || m.Code == sdk.CodeAuthRequired) {
		k.clickHouse.Store(true)
	}
	if missing && !q.ownRoot {
		m.Code, m.Result = sdk.CodeNoNode, sdk.Result{}
		if q.told = q.value != nil; q.told {
			m.Code, m.Result = sdk.OK, sdk.Result{Data: q.value, Stat: sdk.Stat{DataLength: int32(len(q.value))}}
		}
	}
	close(q.answered)
	return true
}

// openMultis has the number of operations of each multi of ClickHouse that has no reply yet. ClickHouse reports a logical
// error if a multi fails and none of its operations does. So the outlet blames the first one, and needs a result for each.
//
// The session's limit for unanswered requests limits the list.
type openMultis struct {
	mu    sync.Mutex // guards parts; the reader appends, and the outlet takes
	parts []int      // the oldest first
}

// add notes a multi before the reader submits it. op is an error if the frontend has refused the body.
func (o *openMultis) add(op *sdk.Op, body []byte) {
	parts := len(op.Ops)
	if op.Kind != sdk.OpMulti {
		parts = countParts(body)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.parts = append(o.parts, parts)
}

// take removes the oldest multi, and returns the number of its operations. It reports false if no multi is open.
func (o *openMultis) take() (parts int, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.parts) == 0 {
		return 0, false
	}
	parts, o.parts = o.parts[0], o.parts[1:]
	return parts, true
}

// blameFirst changes the reply to a multi if that has failed as a whole. It returns the number of skipped operations, whose
// results the outlet adds.
func blameFirst(m *sdk.Message, parts int) (skipped int) {
	if parts == 0 || !needsBlame(m.Code) {
		return 0
	}
	m.Kind, m.Code, m.Result = sdk.OpMulti, sdk.OK, sdk.Result{Multi: []sdk.OpResult{{Kind: sdk.OpError, Code: m.Code}}}
	return parts - 1
}

// needsBlame reports whether ClickHouse looks for the failed operation when a multi gets a code. It takes the other
// codes for trouble with the connection.
func needsBlame(code sdk.Code) bool {
	switch code {
	case sdk.OK, sdk.CodeConnectionLoss, sdk.CodeMarshallingError, sdk.CodeOperationTimeout, sdk.CodeSessionExpired, sdk.CodeNotReadOnly:
		return false
	}
	return true
}

// isForKeeper reports whether a reply belongs to one of the openMultis, or to a keeperQuestion.
func isForKeeper(m *sdk.Message) bool {
	return m.Cookie&cookie.Keeper != 0 && m.Cookie != cookie.Drained
}

// mayExpand reports whether the outlet may add results to one of the messages, which encodedSize does not count.
func mayExpand(messages []sdk.Message) bool {
	for i := range messages {
		if isForKeeper(&messages[i]) && needsBlame(messages[i].Code) {
			return true
		}
	}
	return false
}
