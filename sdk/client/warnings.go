package client

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

// askForWarnings sends the read of a write's warnings right behind it, which saves a round trip. It returns nil if nobody
// wants them, or there can be none.
func (c *Client) askForWarnings(conn *conn, op *sdk.Op, write *call) *call {
	if c.warn == nil || !mayBeJudged(*op) {
		return nil
	}
	question, _ := conn.send(write.ctx, &sdk.Op{Kind: sdk.OpGetData, Path: sdk.JoinPath(sdk.WarningsPath, strconv.Itoa(int(write.xid)))}, nil)
	return question
}

// mayBeJudged reports whether an operation is a write that rules can see, or that of a rule itself.
func mayBeJudged(op sdk.Op) bool {
	if op.Kind == sdk.OpMulti {
		return slices.ContainsFunc(op.Ops, mayBeJudged)
	}
	info := op.Kind.Info()
	if sdk.Below(op.Path, sdk.GroveRoot+"/validators") {
		return len(op.Data) > 0
	}
	return (info.Change != 0 || info.Compound) && !sdk.Below(op.Path, sdk.GroveRoot) && !sdk.Below(op.Path, sdk.ZooKeeperRoot)
}

// takeWarnings waits for the answer, and reports the warnings in it. ZooKeeper answers that
// there is no such node. If the connection breaks, the warnings are lost.
func (c *Client) takeWarnings(question *call) (warnings []sdk.Warning) {
	if m, err := question.wait(); err != nil || json.Unmarshal(m.Result.Data, &warnings) != nil {
		return nil
	}
	for _, w := range warnings {
		c.warn(w)
	}
	return warnings
}
