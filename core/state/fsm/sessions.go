package fsm

import (
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
)

// applyOpen opens or resumes a session.
func (m *Machine) applyOpen(t *txn.Txn) {
	if t.Kind == txn.Resume {
		var resumed *sessiontable.Registration
		if m.admitsReturn(t) {
			resumed = m.Sessions.Resume(t.Session, m.CurrentPassword(t.Session, t.Password), t.Timeout)
		}
		m.clients.Opened(t, t.Session, resumed)
		return
	}
	m.Zxid++
	for m.Sessions.Get(m.Zxid) != nil { // a session's id is a zxid, and a session from ZooKeeper may have this one
		m.Zxid++
	}
	registration := m.Sessions.Open(m.Zxid, m.firstPassword(m.Zxid, t.Password), t.Timeout)
	if m.Level.Has(feature.SessionOpenTime) {
		registration.Opened = m.Time
	}
	m.clients.Opened(t, m.Zxid, registration)
}

// applyExpire ends a session whose timeout has passed, unless its client has resumed it since.
func (m *Machine) applyExpire(t *txn.Txn) {
	registration := m.Sessions.Get(t.Session)
	if registration == nil || registration.Epoch != t.Epoch {
		return
	}
	m.expireSession(t)
}

func (m *Machine) expireSession(t *txn.Txn) {
	m.Zxid++
	m.endSession(t.Session, true)
	m.notify(SessionExpired, t)
}

// endSession deletes a session and its ephemeral nodes in the current transaction.
func (m *Machine) endSession(id int64, expired bool) {
	m.clients.Ending(id, expired)
	m.Sessions.Close(id)
	m.Holdings.DropSession(id)
	delete(m.Migration.renewed, id)
	by := tree.Actor{Session: id}
	if expired {
		by.Session = 0
	}
	m.publish(by, m.Tree.EndSession(m.stamp(), id, m.effects[:0]))
}
