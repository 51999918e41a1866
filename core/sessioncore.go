package core

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// sessionCore is the node as the sessions that it serves see it. The interfaces in core/session say what each method
// promises.
type sessionCore struct{ *Node }

// RLock implements session.State.
func (n sessionCore) RLock() { n.mu.RLock() }

// TryRLock implements session.State.
func (n sessionCore) TryRLock() bool { return n.mu.TryRLock() }

// RUnlock implements session.State.
func (n sessionCore) RUnlock() { n.mu.RUnlock() }

// Zxid implements session.State.
func (n sessionCore) Zxid() int64 { return n.zxid }

// Leave implements session.State.
func (n sessionCore) Leave(s *session.Served) {
	upTo, all := s.ReadUpTo() // takes the lock of the session, which comes before watchMu
	who := s.Identities()     // likewise
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	n.notePart(s, upTo, all)
	delete(n.readers, s)
	if id := s.Info().ID; n.served[id] == s {
		delete(n.served, id)
		if n.sessions.Get(id) != nil {
			n.clients[id] = who
		}
	}
	n.dropWatches(watch.ID(s.Watch()))
}

// Prepare implements session.Reader. It collects and sorts a long list of children, so that Read does not have to while it
// holds the state.
func (n sessionCore) Prepare(who []sdk.Identity, op *sdk.Op) {
	n.mu.RLock()
	tr := n.tree // restoring a snapshot replaces it
	_, acl, _, _ := tr.Get(op.Path)
	ready := tr.Ready(op.Path) || !tree.Permits(acl, who, sdk.PermRead)
	n.mu.RUnlock()
	if !ready {
		n.listing.Lock()
		defer n.listing.Unlock()
		tr.Prepare(op.Path, &n.mu, n.mu.RLocker())
	}
}

// CatchUp implements session.State.
func (n sessionCore) CatchUp(wait bool) { n.log.CatchUp(wait) }

// Weigh implements session.Reader.
func (n sessionCore) Weigh(op *sdk.Op) (data, names int) {
	switch op.Kind {
	case sdk.OpGetData:
		stat, _ := n.tree.Stat(op.Path)
		data = int(stat.DataLength)
	case sdk.OpGetChildren, sdk.OpGetChildren2:
		stat, _ := n.tree.Stat(op.Path)
		names = int(stat.NumChildren)
	}
	return data, names
}

// Read implements session.Reader. A read that fails sets no watch, except exists on a node that does not exist.
func (n sessionCore) Read(s *session.Served, who []sdk.Identity, op *sdk.Op) (sdk.Result, sdk.Code) {
	n.counts.reads.Add(1)
	if op.Kind == sdk.OpGetEphemerals {
		return sdk.Result{Children: n.tree.EphemeralsBelow(s.Info().ID, op.Path)}, sdk.OK
	}
	result, code := n.tree.Read(who, op)
	if op.Watch && (code == sdk.OK || op.Kind == sdk.OpExists && code == sdk.CodeNoNode) {
		n.addWatch(s, watchKind(op.Kind), op.Path)
	}
	return result, code
}

// Watch implements session.Watcher.
func (n sessionCore) Watch(s *session.Served, op *sdk.Op) sdk.Code {
	if op.Kind == sdk.OpAddWatch {
		return n.addLasting(s, op)
	}
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	act := n.state.watch.Has
	if op.Kind == sdk.OpRemoveWatches {
		act = n.state.watch.Remove
	}
	if !act(watch.ID(s.Watch()), op.Path, op.Type) {
		return sdk.CodeNoWatcher
	}
	return sdk.OK
}

// ResumeWatches implements session.Watcher. One-shot watches are compared with the state when the client's turn comes. The
// events that persistent and recursive watches have missed are in the change log, as far back as it goes; ZooKeeper loses
// them. Clients remember only the zxid of replies, so those events are left out that the client is known to have read. Most
// of the log is searched before the client's turn, so that only newer changes are left for it.
func (n sessionCore) ResumeWatches(ctx context.Context, s *session.Served, who []sdk.Identity, w *sdk.Watches) func(func(*sdk.Event)) {
	var lasting *missed
	if len(w.Persistent)+len(w.Recursive) > 0 {
		lasting = &missed{Node: n.Node, who: who, watches: watch.NewLasting(w.Persistent, w.Recursive)}
		before := n.readBefore(ctx, s)
		lasting.since = lasting.watches.Skip(before.told, max(before.zxid, w.RelativeZxid))
		lasting.look(func() bool { return ctx.Err() != nil || s.Ended() })
	}
	return func(tell func(*sdk.Event)) {
		n.resumeList(s, who, watch.DataList, w.Data, w.RelativeZxid, tell)
		n.resumeList(s, who, watch.ExistList, w.Exist, w.RelativeZxid, tell)
		n.resumeList(s, who, watch.ChildList, w.Child, w.RelativeZxid, tell)
		n.resumeList(s, who, watch.PersistentList, w.Persistent, w.RelativeZxid, tell)
		n.resumeList(s, who, watch.RecursiveList, w.Recursive, w.RelativeZxid, tell)
		if lasting != nil {
			lasting.tell(tell)
		}
	}
}

// JudgeLater implements session.Writer.
func (n sessionCore) JudgeLater(op *sdk.Op) bool {
	return op.Kind == sdk.OpReconfig || n.door.JudgeLater(op)
}

// Judge implements session.Writer.
func (n sessionCore) Judge(ctx context.Context, id int64, who []sdk.Identity, op *sdk.Op) session.Verdict {
	if request, ok := migrationIn(op); ok {
		return n.answerMigration(ctx, who, request)
	}
	if request, ok := backupIn(op); ok {
		return n.answerBackup(ctx, id, who, request)
	}
	if op.Kind == sdk.OpReconfig {
		return n.reconfigure(ctx, id, who, op)
	}
	if refusal := n.Shortage(id, who, op); refusal != nil {
		return session.Verdict{Refusal: refusal}
	}
	v := n.door.Judge(ctx, id, who, op)
	n.auditRefusal(id, who, op, v.Refusal)
	return session.Verdict{Rules: v.Rules, Guards: v.Guards, Refusal: v.Refusal}
}

// Propose implements session.Writer.
func (n sessionCore) Propose(record []byte) (room <-chan struct{}, err error) {
	return n.memory.propose(n.log, record, 0)
}

// Go implements session.Core.
func (n sessionCore) Go(f func()) { n.judging.Go(f) }

// Super implements session.Core.
func (n sessionCore) Super(identity sdk.Identity) bool { return slices.Contains(n.cfg.Super, identity) }

// Digest implements session.Core.
func (n sessionCore) Digest(credential []byte) sdk.Identity { return n.cfg.Digest.Identity(credential) }

// grows reports whether a write needs more disk space or memory for good. Deletes do not: they end a shortage.
func grows(op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpDelete, sdk.OpSync, sdk.OpCloseSession, sdk.OpCheck:
		return false
	case sdk.OpMulti:
		return slices.ContainsFunc(op.Ops, func(sub sdk.Op) bool { return grows(&sub) })
	}
	return true
}
