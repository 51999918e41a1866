package core

import (
	"crypto/rand"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// After a migration, sessions exchange the passwords that ZooKeeper gave them for random ones; see package fsm.

func randomPassword() []byte {
	password := make([]byte, sdk.PasswordLen)
	rand.Read(password)
	return password
}

// replacePassword gives a session that is about to be resumed a random password, if it still has a derived one.
func (o *opener) replacePassword(id int64) {
	if store.Get(o.store, func(s *fsm.State) bool { return s.NeedsRandomPassword(id) }) {
		_ = o.proposer.try(txn.Txn{Kind: txn.Renew, Session: id, Password: randomPassword()}) // if it is lost, the next resume tries again
	}
}

// confirmPasswords invalidates the derived passwords of clients that know their random ones: they have resumed their session
// since, and have sent a request after the reply.
func (o *opener) confirmPasswords() {
	var resumed []*session.Served
	c := o.connections
	c.view(func() {
		for id, epoch := range c.state.RenewedSessions() {
			if served := c.served[id]; served != nil && served.Epoch() > epoch {
				resumed = append(resumed, served)
			}
		}
	})
	for _, s := range resumed {
		if s.Answered() {
			_ = o.proposer.try(txn.Txn{Kind: txn.Renew, Session: s.Info().ID, Epoch: s.Epoch()}) // if it is lost, the next tick tries again
		}
	}
}
