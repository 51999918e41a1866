package session

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// keptWarnings is the number of writes whose warnings a connection can read.
const keptWarnings = 64

// warnings holds the warnings about the last writes of a connection that had some. It answers reads of sdk.WarningsPath.
type warnings struct {
	kept    []warnedWrite // the newest last
	current bool          // the newest is the last write that was answered
}

type warnedWrite struct {
	xid      uint32 // see keptRefusal
	subjects []subject
	list     []sdk.Warning
}

// add notes the reply to a write.
func (w *warnings) add(reply *sdk.Message, subjects []subject) {
	if reply.Kind == sdk.OpSync {
		return
	}
	if w.current = len(reply.Result.Warnings) > 0; !w.current {
		return
	}
	if len(w.kept) == keptWarnings {
		w.kept = slices.Delete(w.kept, 0, 1)
	}
	w.kept = append(w.kept, warnedWrite{uint32(reply.Cookie), subjects, slices.Clone(reply.Result.Warnings)})
}

// answer replaces the reply that a node does not exist, or needs a role, if the read asks for warnings. Clients ask after
// each write, so a missing role must not count as a refusal.
func (w *warnings) answer(op *sdk.Op, reply *sdk.Message) {
	if reply.Code != sdk.CodeNoNode && reply.Result.Refusal == nil || op.Kind != sdk.OpGetData && op.Kind != sdk.OpExists {
		return
	}
	switch list, asked := w.find(op.Path); {
	case list != nil:
		replyWithJSON(op, reply, list)
	case asked:
		reply.Code, reply.Result = sdk.CodeNoNode, sdk.Result{}
	}
}

// find returns the warnings at a path, and reports whether it is a path for warnings.
func (w *warnings) find(path string) (list []sdk.Warning, asked bool) {
	if strings.HasSuffix(path, sdk.WarningsPath) {
		if w.current {
			list = w.kept[len(w.kept)-1].list
		}
		return list, true
	}
	matches := selectorOf(path, sdk.WarningsPath)
	if matches == nil {
		return nil, false
	}
	for _, kept := range slices.Backward(w.kept) {
		if matches(kept.xid, kept.subjects) {
			return kept.list, true
		}
	}
	return nil, true
}

// warningsSize returns about how much memory some warnings keep alive.
func warningsSize(list []sdk.Warning) (size int) {
	for i := range list {
		size += entryBytes + len(list[i].Reason) + len(list[i].Path)
	}
	return size
}
