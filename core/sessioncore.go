package core

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/internal/contention"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/core/internal/leasetime"
	"github.com/grove-coordination/grove/core/internal/resume"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// sessionCore answers the reads of the sessions that this server serves, and proposes their writes. The interfaces in
// core/session say what each method promises.
type sessionCore struct {
	*leasetime.Asker

	cfg         *Config
	state       *fsm.State
	lock        *sync.RWMutex // of the state
	connections *connections
	resume      *resume.Service
	proposer    *proposer
	contention  *contention.Queue
	audit       auditor
	counts      *counts

	listing sync.Mutex     // held while a long list of children is prepared; taken before the state
	judging sync.WaitGroup // what sessions have judged beside their connections; none begins once all are ended
}

// gatedCore is the session.Core of one connection.
type gatedCore struct {
	*sessionCore
	*gate.Session
}

// RLock implements session.State.
func (c *sessionCore) RLock() { c.lock.RLock() }

// TryRLock implements session.State.
func (c *sessionCore) TryRLock() bool { return c.lock.TryRLock() }

// RUnlock implements session.State.
func (c *sessionCore) RUnlock() { c.lock.RUnlock() }

// Zxid implements session.State.
func (c *sessionCore) Zxid() int64 { return c.state.Zxid }

// Leave implements session.State.
func (c *sessionCore) Leave(s *session.Served) {
	c.contention.Done(s.Info().ID)
	c.connections.leave(s)
}

// Prepare implements session.Reader. It collects and sorts a long list of children, so that Read does not have to while it
// holds the state.
func (c *sessionCore) Prepare(who []sdk.Identity, op *sdk.Op) {
	c.lock.RLock()
	tr := c.state.Tree // restoring a snapshot replaces it
	_, acl, _, _ := tr.Get(op.Path)
	ready := tr.Ready(op.Path) || !c.state.Accounts.Permits(acl, who, cmp.Or(op.Path, "/"), sdk.PermRead)
	c.lock.RUnlock()
	if !ready {
		c.listing.Lock()
		defer c.listing.Unlock()
		tr.Prepare(op.Path, c.lock, c.lock.RLocker())
	}
}

// CatchUp implements session.State.
func (c *sessionCore) CatchUp(wait bool) { c.proposer.log.CatchUp(wait) }

// Weigh implements session.Reader.
func (c *sessionCore) Weigh(op *sdk.Op) (data, names int) {
	switch op.Kind {
	case sdk.OpGetData, sdk.OpGetNode:
		stat, _ := c.state.Tree.Stat(op.Path)
		data = int(stat.DataLength)
	case sdk.OpGetChildren, sdk.OpGetChildren2, sdk.OpFilteredList:
		stat, _ := c.state.Tree.Stat(op.Path)
		names = int(stat.NumChildren)
	case sdk.OpListChildren:
		stat, _ := c.state.Tree.Stat(op.Path)
		_, bytes := c.state.Tree.Extent(op.Path)
		data, names = int(min(bytes, sdk.MaxPageBytes)), int(min(stat.NumChildren, sdk.MaxPage))
	}
	return data, names
}

// Read implements session.Reader. A read that fails sets no watch, except exists on a node that does not exist.
func (c *sessionCore) Read(s *session.Served, who []sdk.Identity, op *sdk.Op) (sdk.Result, sdk.Code) {
	if c.state.Migration.Phase == fsm.PhaseCopying { // the tree has only a part of the ensemble's data
		return sdk.Result{}, sdk.CodeSystemError
	}
	c.counts.reads.Add(1)
	if op.Kind == sdk.OpGetEphemerals {
		return sdk.Result{Children: slices.DeleteFunc(c.state.Tree.EphemeralsBelow(s.Info().ID, op.Path), func(path string) bool {
			most, _ := c.state.Accounts.Rights(who, path) // the session may have come back with another login
			return most == 0
		})}, sdk.OK
	}
	if op.Kind == sdk.OpMultiRead {
		result, ok := extendedWatches{c.connections}.readMarker(s, who, op)
		if ok {
			return result, sdk.OK
		}
	}
	result, code := c.state.Tree.Read(who, op)
	if code == sdk.CodeNoAuth {
		result.Refusal = c.state.Accounts.Explain(c.state.Tree, who, op, &result, code)
	}
	c.setWatch(s, op, code)
	if op.Kind == sdk.OpKeeperMultiRead {
		for i := range result.Multi {
			c.setWatch(s, &op.Ops[i], result.Multi[i].Code)
		}
	}
	return result, code
}

// setWatch sets the watch that a read asks for, if its outcome allows that. The caller holds the state.
func (c *sessionCore) setWatch(s *session.Served, op *sdk.Op, code sdk.Code) {
	if op.Watch && op.Kind != sdk.OpGetLease && (code == sdk.OK || op.Kind == sdk.OpExists && code == sdk.CodeNoNode) {
		c.connections.addWatch(s, watchKind(op.Kind), op.Path)
	}
}

// Watch implements session.Watcher.
func (c *sessionCore) Watch(s *session.Served, op *sdk.Op) sdk.Code {
	return c.connections.changeWatches(s, op)
}

// ResumeWatches implements session.Watcher. One-shot watches are compared with the state when the client's turn comes.
// Package resume finds the events that persistent and recursive watches have missed.
func (c *sessionCore) ResumeWatches(ctx context.Context, s *session.Served, who []sdk.Identity, w *sdk.Watches) func(func(*sdk.Event)) {
	var replay *resume.Replay
	after, extended := takeMarker(w)
	switch {
	case len(w.Persistent)+len(w.Recursive) == 0:
	case extended:
		replay = c.resume.PrepareAfter(ctx, s, who, w, after)
	default:
		replay = c.resume.Prepare(ctx, s, who, w)
	}
	return func(tell func(*sdk.Event)) {
		if extended {
			tell(extendedWatches{c.connections}.enable(s, who))
		}
		c.connections.resumeList(s, who, watch.DataList, w.Data, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.ExistList, w.Exist, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.ChildList, w.Child, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.PersistentList, w.Persistent, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.RecursiveList, w.Recursive, w.RelativeZxid, tell)
		if replay != nil {
			replay.Deliver(c.state, tell)
		}
	}
}

// Propose implements session.Writer.
func (c *sessionCore) Propose(record []byte) (room <-chan struct{}, err error) {
	return c.ProposeUntil(record, nil)
}

// ProposeUntil works like Propose. If the log loses the record after ended is closed, it stays lost.
func (c *sessionCore) ProposeUntil(record []byte, ended <-chan struct{}) (room <-chan struct{}, err error) {
	return c.proposer.offer(0, record, ended)
}

// Go implements session.Core.
func (c *sessionCore) Go(f func()) { c.judging.Go(f) }

// Super implements session.Core.
func (c *sessionCore) Super(identity sdk.Identity) bool { return c.cfg.isSuper(identity) }

// Digest implements session.Core.
func (c *sessionCore) Digest(credential []byte) sdk.Identity {
	return c.cfg.Digest.Identity(credential)
}
