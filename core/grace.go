package core

import (
	"context"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/grace"
	"github.com/grove-coordination/grove/core/internal/lease"
	"github.com/grove-coordination/grove/core/internal/store"
)

// newGrace returns the part that delays expiries while a member turns clients away.
func newGrace(n *Node) *grace.Keeper {
	return &grace.Keeper{
		ID: n.cfg.ID, Tick: n.cfg.Tick, MaxTimeout: n.cfg.MaxTimeout, LastCrowded: n.cfg.LastCrowded, Peers: n.log,
		Leader:    func() string { return n.log.Status().Leader },
		Followers: func() int { return n.log.Status().LiveFollowers },
		Members:   func() int { return len(n.store.OtherMembers(n.cfg.ID)) + 1 },
		ReportAll: func(ctx context.Context) {
			sessions := store.Get(n.store, func(s *fsm.State) []int64 { return s.Sessions.IDs() })
			_, _ = n.log.Confirm(ctx, lease.EncodeReport(sessions)) // the next tick tries again
		},
	}
}
