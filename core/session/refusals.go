package session

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// keptRefusals is the number of refusals that a connection can read.
	keptRefusals = 64
	// maxRefusedPath limits the bytes of a path that a refusal keeps.
	maxRefusedPath = 4 << 10
)

// refusals holds the last refusals that a connection was answered with, the newest last. It answers reads of
// sdk.RefusalPath.
type refusals []keptRefusal

type keptRefusal struct {
	xid     uint32 // the frontend for ZooKeeper's protocol puts the xid into the low half of the cookie
	refusal *sdk.Refusal
}

// add keeps the refusal of a reply, if it has one.
func (r *refusals) add(reply *sdk.Message) {
	if reply.Result.Refusal == nil {
		return
	}
	if len(*r) == keptRefusals {
		*r = slices.Delete(*r, 0, 1)
	}
	*r = append(*r, keptRefusal{uint32(reply.Cookie), reply.Result.Refusal})
}

// answer turns the reply that a node does not exist, or needs a role, into the refusal that the read asks for, if there is
// one.
func (r refusals) answer(op *sdk.Op, reply *sdk.Message) {
	if len(r) == 0 || reply.Code != sdk.CodeNoNode && reply.Result.Refusal == nil || op.Kind != sdk.OpGetData && op.Kind != sdk.OpExists {
		return
	}
	refusal := r.find(op.Path)
	if refusal == nil {
		return
	}
	replyWithJSON(op, reply, refusal)
}

// replyWithJSON answers a getData or an exists as if there were a node with this value.
func replyWithJSON(op *sdk.Op, reply *sdk.Message, value any) {
	data, _ := json.Marshal(value) // text and numbers cannot fail
	reply.Code, reply.Result = sdk.OK, sdk.Result{Stat: sdk.Stat{DataLength: int32(len(data))}}
	if op.Kind == sdk.OpGetData {
		reply.Result.Data = data
	}
}

func (r refusals) find(path string) *sdk.Refusal {
	if strings.HasSuffix(path, sdk.RefusalPath) {
		return r[len(r)-1].refusal
	}
	parent, name := sdk.SplitPath(path)
	if xid, err := strconv.ParseUint(name, 10, 32); err == nil && strings.HasSuffix(parent, sdk.RefusalPath) {
		for _, kept := range slices.Backward(r) {
			if kept.xid == uint32(xid) {
				return kept.refusal
			}
		}
	}
	return nil
}

// explanation returns what the client may learn about the rejection of its write, or nil if the code says everything.
func explanation(op *sdk.Op, r *sdk.Rejection) *sdk.Refusal {
	byRoles := r.Code == sdk.CodeNoAuth && op.Kind != sdk.OpReconfig
	overLimit := r.Code == sdk.CodeQuotaExceeded && op.Kind == sdk.OpGrantLease
	if r.Reason == "" || r.Validator == "" && r.Code != sdk.CodeBadArguments && !byRoles && !overLimit {
		return nil
	}
	refusal := &sdk.Refusal{Validator: r.Validator, Reason: r.Reason, Path: cmp.Or(r.Path, op.Path), Code: r.Code}
	if op.Kind == sdk.OpMulti && r.Op >= 0 && r.Op < len(op.Ops) {
		refusal.Op, refusal.Path = r.Op, op.Ops[r.Op].Path
	}
	refusal.Path = strings.Clone(refusal.Path[:min(len(refusal.Path), maxRefusedPath)])
	return refusal
}
