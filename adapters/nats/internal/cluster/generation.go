package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk"
)

// A majority of the members can lack a majority of the NATS cluster's votes: after a restore, or if a member fails before
// new members have joined that cluster. The majority then abandons that NATS cluster, and founds the next generation.
// Servers of different generations get no route, and the older server deletes its copies. So their logs never mix.

// abandonTimeout is how long a majority waits for the absent members that have the data.
const abandonTimeout = 15 * time.Second

var errAbandoned = errors.New("a majority of the members founds a new NATS cluster")

// generation identifies a NATS cluster by the zxid at which the members abandoned its predecessor. The first has 0.
type generation struct {
	own    int64        // of this server's data; it changes only while the server is stopped
	newest atomic.Int64 // the highest that this member has chosen or heard of
}

// hear notes a generation.
func (g *generation) hear(n int64) {
	for known := g.newest.Load(); n > known && !g.newest.CompareAndSwap(known, n); {
		known = g.newest.Load()
	}
}

// check returns the reason for a restart if the server belongs to an abandoned NATS cluster.
func (g *generation) check() error {
	if g.newest.Load() > g.own {
		return restart{errAbandoned}
	}
	return nil
}

// enterGeneration deletes the data of an abandoned NATS cluster. The server must not be running.
func (m *Member) enterGeneration() (err error) {
	g := &m.generation
	if g.own, err = m.dirs.generation(); err == nil && g.check() != nil {
		if m.dirs.hasJoined() {
			m.config.Log.Warn("this member deletes its copies of the NATS streams, because a majority has replaced those streams")
		}
		g.own, m.next = g.newest.Load(), placement{join: true}
		err = m.dirs.setGeneration(g.own)
	}
	if g.own > 0 {
		m.config.NoteLoss()
	}
	return err
}

// abandon chooses the next generation, if a majority of the members has answered.
func (m *Member) abandon(members int, zxid int64, all attendance) {
	if len(all) > members/2 {
		m.config.Log.Warn("the NATS streams are replaced, because absent members have their data: durable consumers get a gap and a snapshot")
		m.generation.hear(max(zxid, m.generation.own+1))
	}
}

// abandonIfStuck abandons the NATS cluster if its meta group has lacked its voters for abandonTimeout. The group of a stream
// or a consumer has its own remedy (quorum.go), because it must not cost the other clients their streams.
func (m *Member) abandonIfStuck(ctx context.Context, c *Cluster, status sdk.Status) {
	switch {
	case !c.lacksMetaVoters(ctx, status):
		c.stuck = 0
	case c.stuck < abandonTimeout:
		c.stuck += checkInterval
	default:
		m.abandon(len(status.Members), status.Zxid, c.callRoll(ctx))
	}
}

// lacksMetaVoters reports whether the meta group can elect no leader until an absent member returns. A slow election does
// not count.
func (c *Cluster) lacksMetaVoters(ctx context.Context, status sdk.Status) bool {
	r, ok := c.roster(status)
	if !ok || r.allUp || r.leader != "" {
		return false
	}
	others, _ := otherMembers(status)
	voters := c.connected(others)
	if len(voters)+1 <= len(status.Members)/2 {
		return false
	}
	all := c.roll.call(ctx, voters)
	voters = slices.DeleteFunc(voters, func(id string) bool { return all.any(func(p presence) bool { return p.ID == id && !p.Joined }) })
	meta, _ := c.server.Meta()
	return lacksQuorum(meta, voters)
}

// lacksQuorum reports whether a raft group has no leader, and too few voters among this server and some other members. A
// voter starts a term within seconds, so a copy without a term is waiting to be added, and has heard no voter.
func lacksQuorum(g server.RaftzGroup, others []string) bool {
	votes := min(g.Size-len(g.Peers), 1) // Peers never has this server, and Size has it if it votes
	for _, id := range others {
		if _, ok := g.Peers[peerID(id)]; ok {
			votes++
		}
	}
	return g.Leader == "" && (votes < g.QuorumNeeded || g.Term == 0)
}
