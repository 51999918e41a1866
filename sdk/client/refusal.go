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

// refusalOf asks the server why it has refused a write. It returns nil if no validator has refused it, or if the server does
// not say: ZooKeeper and earlier releases of Grove answer that there is no such node.
func (c *conn) refusalOf(ctx context.Context, write *call) *sdk.Refusal {
	call, err := c.send(&sdk.Op{Kind: sdk.OpGetData, Path: sdk.JoinPath(sdk.RefusalPath, strconv.Itoa(int(write.xid)))}, nil)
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
