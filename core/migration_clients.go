package core

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// What a migration means for the clients of the cluster.

var errTakenOver = fmt.Errorf("%w: the migration is finished, and the cluster serves clients", sdk.ErrSessionClosed)

// refusesClients says why the cluster serves no clients except those that only read; nil if it does.
func (n *Node) refusesClients() error {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if err := n.following(); err != nil {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, err)
	}
	return nil
}

// refusedEvery is how often the log has it that clients are refused.
const refusedEvery = 30 * time.Second

// refused is when the log had it last that a client was refused; nil: never.
type refused struct{ atomic.Pointer[time.Time] }

// noteRefused logs that a client was refused because of a migration, unless the log has it already.
func (n *Node) noteRefused(login *sdk.Login, why error) {
	now := time.Now()
	if last := n.refused.Load(); last != nil && now.Sub(*last) < refusedEvery || !n.refused.CompareAndSwap(last, &now) {
		return
	}
	n.cfg.Logger.Log(context.Background(), slog.LevelWarn, "a client was refused",
		append([]any{"room", "core", "why", why}, describe(login.Identities)...)...)
}

// dropped reports whether a record has no effect because the data are those of an ensemble. Who waits for it is told.
func (n *Node) dropped(t *txn.Txn) bool {
	switch t.Kind {
	case txn.Open, txn.Resume:
		if t.Origin == n.cfg.ID {
			n.answer(t.Request, func(waiter) opened {
				return opened{err: fmt.Errorf("%w: %w", sdk.ErrNotServing, n.following())}
			})
		}
		return true
	case txn.Write, txn.Expire, txn.Sweep, txn.Discard, txn.Continue:
		return true
	}
	return false
}

// newSessionID is the zxid of the transaction that opens a session. A session of a ZooKeeper ensemble may have it already.
func (n *Node) newSessionID() int64 {
	n.zxid++
	for n.sessions.Get(n.zxid) != nil {
		n.zxid++
	}
	return n.zxid
}

// newPassword is that of a new session: the random one that was proposed or, while the way back to the ensemble is open, the
// one that ZooKeeper would give it.
func (n *Node) newPassword(id int64, random []byte) []byte {
	if n.migration.phase != phaseServing {
		return random
	}
	derived := sdk.DerivedPassword(id)
	return derived[:]
}
