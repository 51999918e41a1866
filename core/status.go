package core

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/sdk"
)

// Trouble returns the state in which this node runs and cannot serve clients; "" if there is none.
func (n *Node) Trouble() replica.Trouble { return n.log.Trouble() }

// Status implements sdk.Host.
func (n *Node) Status(context.Context) (sdk.Status, error) {
	log := n.log.Status()
	status := sdk.Status{NodeID: n.cfg.ID, Role: sdk.Role(log.Role), Leader: log.Leader, Term: log.Term, Learners: log.Followers}
	status.LoginRequired = n.cfg.LoginRequired
	switch err, trouble := n.notServing(), n.log.Trouble(); {
	case trouble == replica.Retired:
		status.Why = trouble.Error()
	case log.DiskError != nil:
		status.Why = log.DiskError.Error()
	case isPause(trouble):
		status.Why = n.shortage.pauseReason(trouble, log)
	case log.Halted != nil:
		status.Why = log.Halted.Error()
	case trouble != "" && trouble != replica.NoQuorum:
		status.Why = trouble.Error()
	case log.NoLeader != nil:
		status.Why = log.NoLeader.Error()
	case n.opener.isRemoved():
		status.Why = membership.ErrRemoved.Error()
	case err != nil && trouble != "":
		status.Why = err.Error() + " (it reaches no quorum)"
	case err != nil:
		status.Why = err.Error()
	case n.leadership.LeaderTerm() == 0 && !n.proposer.sender.HandsOver():
		status.Why = errElecting.Error()
	default:
		status.Serving = true
	}
	if !n.isRetired() {
		status.Warnings = append(n.shortage.warnings(n.log.Trouble(), log), n.log.MemberWarnings()...)
	}
	c, s := n.connections, n.connections.state
	c.view(func() {
		if why := s.Migration.Refusal(); why != nil && status.Serving {
			status.Serving, status.Why = false, why.Error()
		}
		status.Zxid, status.Floor, status.Last = s.Zxid, n.changes.WholeAfter(s), s.Feed.Last()
		status.InMemory = s.Feed.Floor()
		status.Members, status.HasAccounts = s.Roster.Members(), s.Accounts.Version() > 0
		status.Nodes, status.Ephemerals, status.DataSize = s.Tree.Len(), s.Tree.EphemeralCount(), s.Tree.DataSize()
		status.Sessions, status.Watches, status.WatchedPaths = int64(s.Sessions.Len()), c.watch.Len(), int64(c.watch.Paths())
	})
	if status.Role == sdk.RoleFollower && slices.ContainsFunc(status.Members, func(m sdk.Member) bool { return m.ID == n.cfg.ID && m.Observer }) {
		status.Role = sdk.RoleObserver
	}
	return status, nil
}
