package core

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Measure implements sdk.Host.
func (n *Node) Measure(context.Context) (sdk.Measures, error) {
	log := n.log.Status()
	syncs, snapshots := n.log.Durations()
	m := sdk.Measures{
		Committed: log.CommitIndex, Applied: log.AppliedIndex, LeaderChanges: n.leadership.changes.Load(),
		Pending: n.proposedWrites(), Lost: n.proposer.lost.Load(), Room: n.roomLeft(&log),
		Differs: errors.Is(log.Halted, replica.ErrStateDiffers), PeerTLS: n.cfg.PeerTLS != nil,
		Syncs: sdk.Histogram(syncs), Snapshots: sdk.Histogram(snapshots),
	}
	for _, member := range log.Members {
		if member.ID == n.cfg.ID {
			continue
		}
		t := n.log.Traffic(member.ID)
		m.Peers = append(m.Peers, sdk.PeerMeasures{
			ID: member.ID, Sent: t.Sent.Load(), Received: t.Received.Load(), Failures: t.Failures.Load(),
			RoundTrips: sdk.Histogram(t.RoundTrips.Values()),
		})
	}
	return m, nil
}

// proposedWrites counts the writes of this server's sessions that wait for the log.
func (n *Node) proposedWrites() (count uint64) {
	for _, served := range n.connections.list() {
		count += uint64(served.Proposed())
	}
	return count
}

// roomLeft returns sdk.Measures.Room.
func (n *Node) roomLeft(log *replica.Status) int64 {
	room := int64(-1)
	if log.FreeBytes > 0 {
		room = max(int64(log.FreeBytes)-int64(n.cfg.MinFree), 0)
	}
	if use := n.MemoryUse(); use.Capacity > 0 && (room < 0 || use.Capacity-use.Data < room) {
		room = max(use.Capacity-use.Data, 0)
	}
	if n.shortage.reason() != "" {
		return 0
	}
	return room
}

// LeaseTTLs implements sdk.Host.
func (n *Node) LeaseTTLs(ctx context.Context) (map[int64]int64, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	read := func(kind sdk.OpKind, path string) (result sdk.Result) { // holds the state for one node at a time
		n.store.View(func(s *fsm.State) {
			result, _ = s.Tree.Read([]sdk.Identity{sdk.Super}, &sdk.Op{Kind: kind, Path: path})
		})
		return result
	}
	ttls := make(map[int64]int64)
	for _, name := range read(sdk.OpGetChildren, sdk.LeasesRoot).Children {
		id, _ := strconv.ParseInt(name, 10, 64)
		if lease := read(sdk.OpGetNode, sdk.LeasesRoot+"/"+name).Attributes; id > 0 && lease != nil && lease.TTL > 0 {
			ttls[id] = lease.TTL
		}
	}
	return ttls, nil
}

// KeyUsers implements sdk.Host.
func (n *Node) KeyUsers(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity) (list [][]byte, _ error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	if !n.logins.revocations.Holds(who) {
		return nil, sdk.ErrRevoked
	}
	who = append(slices.Clip(n.logins.complete(who)), access.KeysFrontend(root))
	for _, request := range store.Get(n.store, func(s *fsm.State) []access.Request { return s.Accounts.ExportKeys(who, root) }) {
		text, _ := json.Marshal(request) // texts and numbers cannot fail
		list = append(list, text)
	}
	return list, nil
}

// MoveLeader implements sdk.Host.
func (n *Node) MoveLeader(ctx context.Context, by sdk.Operator, member string) error {
	if err := n.mayAnswer(ctx, needRecentData); err != nil {
		return err
	}
	if !n.logins.revocations.Holds(by.Identities) {
		return sdk.ErrRevoked
	}
	by.Identities = n.logins.complete(by.Identities)
	_, err := n.control.Handle(ctx, by, control.MoveLeader{To: member})
	return err
}
