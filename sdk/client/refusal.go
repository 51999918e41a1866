package client

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

// mayBeRefusal reports whether the reply to a write has a code that a validator can cause.
func mayBeRefusal(m *sdk.Message) bool {
	refusing := func(code sdk.Code) bool { return code == sdk.CodeBadArguments || code == sdk.CodeNoAuth }
	return refusing(m.Code) || slices.ContainsFunc(m.Result.Multi, func(r sdk.OpResult) bool { return refusing(r.Code) })
}

// refusalOfRead is refusalOf for a read. Only a cluster with accounts explains those, so a connection that has no sign of
// one asks only once.
func (c *conn) refusalOfRead(ctx context.Context, read *call) *sdk.Refusal {
	c.firstRefusal.Do(func() {
		if !c.explainsReads.Load() {
			c.explainsReads.Store(c.refusalOf(ctx, read) != nil)
		}
	})
	if !c.explainsReads.Load() {
		return nil
	}
	return c.refusalOf(ctx, read)
}

// refusalOf asks the server why it has refused a request. It returns nil if the server has no reason besides the code.
// ZooKeeper and earlier releases of Grove answer that there is no such node.
func (c *conn) refusalOf(ctx context.Context, refused *call) *sdk.Refusal {
	call, err := c.send(&sdk.Op{Kind: sdk.OpGetData, Path: sdk.JoinPath(sdk.RefusalPath, strconv.Itoa(int(refused.xid)))}, nil)
	if err != nil {
		return nil
	}
	m, err := call.wait(ctx)
	refusal := new(sdk.Refusal)
	if err != nil || json.Unmarshal(m.Result.Data, refusal) != nil || refusal.Code == sdk.OK {
		return nil
	}
	return refusal
}
