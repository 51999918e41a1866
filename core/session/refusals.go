package session

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// keptRefusals is the number of refusals that a connection can read. It is above the 200 threads of a Java web server.
	keptRefusals = 256
	// keptRefusalBytes limits the paths and reasons of those refusals together.
	keptRefusalBytes = 256 << 10
	// maxRefusedPath limits the bytes of a path that a refusal keeps.
	maxRefusedPath = 4 << 10
)

// refusals holds the last refusals that a connection was answered with. It answers reads of sdk.RefusalPath.
type refusals struct {
	kept  []keptRefusal // the newest last
	bytes int
}

type keptRefusal struct {
	xid      uint32 // the frontend for ZooKeeper's protocol puts the xid into the low half of the cookie
	subjects []subject
	refusal  *sdk.Refusal
}

func (k keptRefusal) size() int { return len(k.refusal.Path) + len(k.refusal.Reason) }

// add keeps the refusal of a reply, if it has one.
func (r *refusals) add(reply *sdk.Message, subjects []subject) {
	if reply.Result.Refusal == nil {
		return
	}
	newest := keptRefusal{uint32(reply.Cookie), subjects, reply.Result.Refusal}
	r.bytes += newest.size()
	for len(r.kept) == keptRefusals || len(r.kept) > 0 && r.bytes > keptRefusalBytes {
		r.bytes -= r.kept[0].size()
		r.kept = slices.Delete(r.kept, 0, 1)
	}
	r.kept = append(r.kept, newest)
}

// answer replaces the reply that a node does not exist, or needs a role, if the read asks for a refusal. A read that finds
// none must not count as a refusal itself.
func (r *refusals) answer(op *sdk.Op, reply *sdk.Message) {
	if reply.Code != sdk.CodeNoNode && reply.Result.Refusal == nil || op.Kind != sdk.OpGetData && op.Kind != sdk.OpExists {
		return
	}
	matches := selectorOf(op.Path, sdk.RefusalPath)
	if strings.HasSuffix(op.Path, sdk.RefusalPath) {
		matches = func(uint32, []subject) bool { return true }
	}
	if matches == nil {
		return
	}
	for _, kept := range slices.Backward(r.kept) {
		if matches(kept.xid, kept.subjects) {
			replyWithJSON(op, reply, kept.refusal)
			return
		}
	}
	reply.Code, reply.Result = sdk.CodeNoNode, sdk.Result{}
}

// replyWithJSON answers a getData or an exists as if there were a node with this value.
func replyWithJSON(op *sdk.Op, reply *sdk.Message, value any) {
	data, _ := json.Marshal(value) // text and numbers cannot fail
	reply.Code, reply.Result = sdk.OK, sdk.Result{Stat: sdk.Stat{DataLength: int32(len(data))}}
	if op.Kind == sdk.OpGetData {
		reply.Result.Data = data
	}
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
