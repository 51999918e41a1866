package core

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// This file handles the clients that a server refuses although it serves.

// throttle limits how often a line is logged.
type throttle struct{ last atomic.Pointer[time.Time] }

// due reports whether the interval has passed since it last returned true.
func (t *throttle) due(interval time.Duration) bool {
	now, last := time.Now(), t.last.Load()
	return (last == nil || now.Sub(*last) >= interval) && t.last.CompareAndSwap(last, &now)
}

// The shortest intervals between two lines about clients that have seen newer data, and about clients during a migration.
const (
	aheadEvery   = 10 * time.Second
	refusedEvery = 30 * time.Second
)

// noteRefused logs that a client was refused because of a migration.
func (o *opener) noteRefused(login *sdk.Login, why error) {
	if o.refusedLog.due(refusedEvery) {
		o.logger.Warn("a client was refused", append([]any{"why", why}, describe(login.Identities)...)...)
	}
}

// noteAhead logs that a client is refused because it has seen newer data than this node has. A follower may only be behind.
// A leader has everything unless it has just lost contact with its followers. So the client probably comes from another
// cluster, or from before a restore at feature level 1.
func (o *opener) noteAhead(login *sdk.Login) {
	term := o.leadership.OwnTerm()
	if term != 0 && !store.Get(o.store, func(s *fsm.State) bool { return s.InTerm(term) }) {
		return // the client finds higher zxids in a moment
	}
	if !o.aheadLog.due(aheadEvery) {
		return
	}
	level, text := slog.LevelInfo, "a client is refused, because it has seen newer data than this server has"
	if term != 0 {
		level, text = slog.LevelWarn, text+": it probably comes from another cluster, or from before a restore. Restart the client"
	}
	o.logger.Log(context.Background(), level, text, "session", fmt.Sprintf("%#x", login.SessionID),
		"client_zxid", fmt.Sprintf("%#x", login.LastZxid), "zxid", fmt.Sprintf("%#x", o.store.Zxid()))
}

// endReplaced ends the session of a client that has seen a history that was replaced, and reports whether it has seen one.
// Its locks, watches and caches are worth nothing: the client has to begin again, as after an expiry.
func (o *opener) endReplaced(login *sdk.Login) (replaced bool) {
	o.store.View(func(s *fsm.State) { _, replaced = s.Feed.Replaced(login.LastZxid) })
	if !replaced {
		return false
	}
	if registered, known := o.store.Session(login.SessionID); known && registered.Opens(login.Password) {
		o.logger.Info("a session ends, because its client has seen changes that were undone by a restore",
			"session", fmt.Sprintf("%#x", login.SessionID), "client_zxid", fmt.Sprintf("%#x", login.LastZxid))
		// If the record is lost, the session ends with its timeout.
		_ = o.proposer.try(txn.Txn{Kind: txn.Expire, Session: login.SessionID, Epoch: registered.Epoch})
	}
	return true
}
