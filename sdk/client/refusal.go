package client

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

// mayBeRefusal reports whether the reply to a write has a code that a validator, a role or a space can cause.
func mayBeRefusal(m *sdk.Message) bool {
	refusing := func(code sdk.Code) bool {
		return code == sdk.CodeBadArguments || code == sdk.CodeNoAuth || code == sdk.CodeQuotaExceeded
	}
	return refusing(m.Code) || slices.ContainsFunc(m.Result.Multi, func(r sdk.OpResult) bool { return refusing(r.Code) })
}

// refusalOfRead is refusalOf for a read. Only a cluster with accounts explains those, so a connection that has no sign of
// one asks only once. But the cluster may get accounts later, so it always asks for an exists, by which AwaitWatch and
// the holds of locks learn that roles hide a node.
func (c *conn) refusalOfRead(ctx context.Context, read *call) *sdk.Refusal {
	if c.unexplained.Load() && !c.explainsReads.Load() && read.kind != sdk.OpExists {
		return nil
	}
	refusal := c.refusalOf(ctx, read)
	if refusal != nil {
		c.explainsReads.Store(true)
	} else {
		c.unexplained.Store(true)
	}
	return refusal
}

// refusalOf asks the server why it has refused a request. It returns nil if the server has no reason besides the code.
// ZooKeeper answers that there is no such node.
func (c *conn) refusalOf(ctx context.Context, refused *call) *sdk.Refusal {
	call, err := c.send(ctx, &sdk.Op{Kind: sdk.OpGetData, Path: sdk.JoinPath(sdk.RefusalPath, strconv.Itoa(int(refused.xid)))}, nil)
	if err != nil {
		return nil
	}
	m, err := call.wait()
	refusal := new(sdk.Refusal)
	if err != nil || json.Unmarshal(m.Result.Data, refusal) != nil || refusal.Code == sdk.OK {
		return nil
	}
	return refusal
}
