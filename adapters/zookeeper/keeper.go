package zookeeper

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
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

// leveled is a host that has Keeper's operations, as far as the feature level of its cluster allows. The host of a plugin is
// none.
type leveled interface{ Level() int }

// keeper decides whether a connection speaks the protocol of ClickHouse Keeper; DESIGN.md has the reasons. The reader of the
// connection uses it, and its outlet calls only answer.
type keeper struct {
	host     leveled // nil: the connection stays one of ZooKeeper
	readOnly bool    // the session is
	on       bool    // the client was told of the operations
	busy     bool    // it has sent something that ClickHouse does not send before it asks for them

	asked atomic.Pointer[keeperQuestion] // the last one; the reader waits for its answer
}

// keeperQuestion is a request whose reply the outlet changes: a getData of a path that Keeper has, or a multi that is too
// long. The outlet owns it until it closes answered.
type keeperQuestion struct {
	parts    int    // of the multi; 0 for a getData
	value    []byte // nil: there is no such node
	ownRoot  bool   // the tree has a node /keeper of an application
	told     bool   // the client got the value
	answered chan struct{}
}

// decode decodes a request in the form that the connection has.
func (k *keeper) decode(kind sdk.OpKind, body []byte, op *sdk.Op) error {
	if k.on {
		return wire.DecodeKeeperRequest(kind, body, op)
	}
	return wire.DecodeRequest(kind, body, op)
}

// works reports whether the connection can use an operation. The feature level never goes down, so that stays true.
func (k *keeper) works(kind sdk.OpKind) bool {
	return kind.Info().Level <= k.host.Level() && !(k.readOnly && kind.Writes())
}

// notice looks at a request, and returns the question that it asks, or nil.
func (k *keeper) notice(op *sdk.Op) *keeperQuestion {
	var value []byte
	switch {
	case k.host == nil, op.Kind == sdk.OpAuth, op.Kind == sdk.OpSASL, op.Kind == sdk.OpPing:
		return nil
	case op.Kind != sdk.OpGetData || op.Watch:
		k.busy = true
		return nil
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
	return &keeperQuestion{value: value, answered: make(chan struct{})}
}

// noticeLong returns the question for a request that is too long, or nil. ClickHouse reports a logical error if a multi
// fails and none of its operations does, so the reply must blame one.
func (k *keeper) noticeLong(kind sdk.OpKind, body []byte) *keeperQuestion {
	if k.on && kind == sdk.OpMulti {
		if parts := countParts(body); parts > 0 {
			return &keeperQuestion{parts: parts, answered: make(chan struct{})}
		}
	}
	return nil
}

// askKeeper prepares the outlet for the reply to a question. Unless the client behaves like ClickHouse, it first submits a
// look for an application's own /keeper.
func (c *conn) askKeeper(ctx context.Context, session sdk.Session, q *keeperQuestion, clock uint64) error {
	k := &c.out.keeper
	if k.asked.Store(q); k.on || !k.busy {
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

// answer changes the reply to a question. A getData gets Keeper's value if the tree has no node there, or the client has no
// role for it. answer reports false for the reply to the look for /keeper, which the client must not get. The outlet adds
// the results of the skipped operations of a multi.
func (k *keeper) answer(m *sdk.Message) (send bool, skipped int) {
	q := k.asked.Load()
	missing := m.Code == sdk.CodeNoNode || m.Result.Refusal != nil && m.Result.Refusal.NoRole
	if m.Kind == sdk.OpExists {
		q.ownRoot = !missing
		return false, 0
	}
	if q.parts > 0 && m.Code == sdk.CodeBadArguments {
		m.Kind, m.Code, m.Result = sdk.OpMulti, sdk.OK, sdk.Result{Multi: []sdk.OpResult{{Kind: sdk.OpError, Code: m.Code}}}
		skipped = q.parts - 1
	} else if q.parts == 0 && missing && !q.ownRoot {
		m.Code, m.Result = sdk.CodeNoNode, sdk.Result{}
		if q.told = q.value != nil; q.told {
			m.Code, m.Result = sdk.OK, sdk.Result{Data: q.value, Stat: sdk.Stat{DataLength: int32(len(q.value))}}
		}
	}
	close(q.answered)
	return true, skipped
}
