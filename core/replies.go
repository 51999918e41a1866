package core

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/keys"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// replies passes the outcomes that Apply decides to the clients of this server. Apply holds the state during each call.
type replies struct{ *Node }

var _ fsm.Clients = replies{}

// Opened implements fsm.Clients. The server that proposed the record serves the session.
func (n replies) Opened(t *txn.Txn, id int64, registration *session.Registration) {
	if registration != nil {
		n.chores.expirer.track(id, registration)
		n.connections.supersede(id)
		if t.Kind == txn.Resume {
			n.chores.expirer.grace.NoteResumed()
		}
	}
	if t.Origin == n.cfg.ID {
		n.opener.complete(t.Request, id, registration)
	}
}

// Awaits implements fsm.Clients.
func (n replies) Awaits(t *txn.Txn) bool { return n.connections.writer(t) != nil }

// Changed implements fsm.Clients.
func (n replies) Changed(effect *tree.Effect) {
	n.chores.leases.Changed(n.sessions.state, effect)
	if sent := n.connections.fire(effect); sent > 0 {
		n.counts.events.Add(sent)
	}
}

// Written implements fsm.Clients.
func (n replies) Written(t *txn.Txn, reply sdk.Message) {
	n.store.CountWrite()
	n.spaceUse.Written(n.sessions.state, t, &reply)
	n.chores.expirer.wrote(t.Session)
	n.sessions.contention.Done(t.Session)
	served := n.connections.writer(t)
	if served == nil {
		if _, own := n.connections.owners[t.Session]; own { // the client has left before the reply
			n.sessions.audit.write(t, &reply)
		}
		return
	}
	n.memory.beforeReply(n.sessions.state.Tree)
	state := n.sessions.state
	if reply.Result.Refusal == nil {
		reply.Result.Refusal = state.Accounts.Explain(state.Tree, t.Identities, keys.Blamed(&t.Op, reply.Result.Path), &reply.Result, reply.Code)
	}
	n.sessions.audit.write(t, &reply)
	served.Applied(t.Seq, reply)
	if t.Op.Kind == sdk.OpCloseSession {
		served.End(fmt.Errorf("%w: its client closed it", sdk.ErrSessionClosed))
	}
}

// Skipped implements fsm.Clients.
func (n replies) Skipped(t *txn.Txn) {
	served := n.connections.writer(t)
	if changed := n.sessions.state.BrokenGuards(t); len(changed) > 0 {
		n.sessions.contention.Skipped(t.Session, served != nil, changed)
	}
	if served != nil {
		served.NotApplied(t.Seq)
	}
}

// Ending implements fsm.Clients.
func (n replies) Ending(id int64, expired bool) {
	n.ends.session(id)
	state, who := n.sessions.state, n.connections.takeOwner(id)
	if expired {
		n.counts.expired.Add(1)
		n.chores.expirer.noteExpiry(id, state.Sessions.Get(id), who)
	}
	n.opener.plugins.Set(id, "", "")
	n.chores.expirer.tracker.Forget(id)
}
