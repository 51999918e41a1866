package core

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/sdk"
)

// counts are what this node has done since it was opened.
type counts struct {
	writes, reads, events, expired, swept atomic.Int64
}

// Counts is what a node has done since it was opened: for metrics.
type Counts struct {
	Writes  int64 // applied here, whoever sent them
	Reads   int64 // answered here
	Events  int64 // given to sessions served here
	Expired int64 // sessions
	Swept   int64 // containers and TTL nodes whose time had come
	Served  int64 // sessions served here now

	SoftQuotas int64 // writes beyond a soft limit, or beyond a hard one that is not enforced
}

// Counts tells what this node has done.
func (n *Node) Counts() Counts {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	return Counts{
		Writes: n.counts.writes.Load(), Reads: n.counts.reads.Load(), Events: n.counts.events.Load(),
		Expired: n.counts.expired.Load(), Swept: n.counts.swept.Load(), Served: int64(len(n.served)),
		SoftQuotas: n.tree.SoftQuotaPassed(),
	}
}

// spaceWarning tells when the disk will be too full, and when it is.
func (n *Node) spaceWarning(log replica.Status) []string {
	switch free, least := log.FreeBytes, n.cfg.MinFree; {
	case !log.LowSpace && n.log.LowSpace():
		return []string{"another member has little disk space: the cluster accepts only deletes until there is more"}
	case log.LowSpace:
		return []string{fmt.Sprintf("only %d MiB of the disk are free: the cluster accepts only deletes until there is more", free>>20)}
	case free > 0 && free < 2*least:
		return []string{fmt.Sprintf("only %d MiB of the disk are free: below %d MiB the cluster accepts only deletes", free>>20, least>>20)}
	}
	return nil
}

// Trouble returns the state in which this node runs and cannot serve clients; "" if there is none.
func (n *Node) Trouble() replica.Trouble { return n.log.Trouble() }

// Status implements sdk.Host.
func (n *Node) Status(context.Context) (sdk.Status, error) {
	log := n.log.Status()
	status := sdk.Status{NodeID: n.cfg.ID, Role: sdk.Role(log.Role), Leader: log.Leader, Term: log.Term, Learners: log.Followers}
	status.LoginRequired = n.cfg.LoginRequired
	switch err, trouble := n.notServing(), n.log.Trouble(); {
	case log.DiskError != nil:
		status.Why = log.DiskError.Error()
	case log.Halted != nil:
		status.Why = log.Halted.Error()
	case trouble != "" && trouble != replica.NoQuorum:
		status.Why = trouble.Error()
	case log.NoLeader != nil:
		status.Why = log.NoLeader.Error()
	case n.isRemoved():
		status.Why = membership.ErrRemoved.Error()
	case err != nil && trouble != "":
		status.Why = err.Error() + " (no quorum)"
	case err != nil:
		status.Why = err.Error()
	default:
		status.Serving = true
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	status.Warnings = n.shortageWarnings(log)
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	if why := n.following(); why != nil && status.Serving {
		status.Serving, status.Why = false, why.Error()
	}
	status.Zxid, status.Floor, status.Last = n.zxid, n.feed.Floor(), n.feed.Last()
	status.Members = n.roster.Members()
	status.Nodes, status.Ephemerals, status.DataSize = n.tree.Len(), n.tree.EphemeralCount(), n.tree.DataSize()
	status.Sessions, status.Watches, status.WatchedPaths = int64(n.sessions.Len()), n.watch.Len(), int64(n.watch.Paths())
	if status.Role == sdk.RoleFollower && slices.ContainsFunc(status.Members, func(m sdk.Member) bool { return m.ID == n.cfg.ID && m.Observer }) {
		status.Role = sdk.RoleObserver
	}
	return status, nil
}
