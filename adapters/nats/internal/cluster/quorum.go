package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A stream or a consumer can lack its quorum while the meta group works: if it has fewer replicas than there are members, or
// if a member fails before new members have their copies. After abandonTimeout, a member with a copy replaces that group.

// stuckGroup is the raft group of a stream or a consumer that waits for absent members.
type stuckGroup struct {
	account, stream, name string
	votes                 bool // this server's copy has data and a vote
}

// watchQuorums replaces the stuck groups of all accounts, until ctx ends.
func (c *Cluster) watchQuorums(ctx context.Context, shared jetstream.JetStream, storeDir string) {
	var before, waited map[stuckGroup]time.Duration // counts checks, so that a pause deletes nothing
	_ = everyCheck(ctx, func(time.Time) error {
		before, waited = waited, map[stuckGroup]time.Duration{}
		status, _ := c.host.Status(ctx) // without one there is no roster
		servers := c.Servers(ctx)
		c.roll.update(func(self *presence) { self.Reaches = slices.Clone(servers) })
		r, ok := c.roster(status)
		if !ok || r.allUp || len(r.former) > 0 {
			return nil
		}
		for _, p := range c.callRoll(ctx) { // a group may work without this server
			servers = slices.Compact(slices.Sorted(slices.Values(append(servers, p.Reaches...))))
		}
		if !r.worksWith(servers) {
			return nil
		}
		accounts := map[string]jetstream.JetStream{server.DEFAULT_GLOBAL_ACCOUNT: shared}
		for _, account := range c.server.StreamAccounts().All() {
			accounts[account.Name] = account.JetStream
		}
		for account, js := range accounts {
			for g, consumer := range c.stuckGroups(account, servers) {
				waited[g] = before[g] + checkInterval
				due := g.votes && waited[g] > abandonTimeout || waited[g] > 2*abandonTimeout // a voter knows more, and goes first
				if due && len(servers) < len(status.Members) && c.server.NATS.JetStreamIsCurrent() && c.has(g) {
					delete(waited, g)
					err := c.replace(ctx, js, g, consumer, publisher.Debts{Dir: storeDir, Account: account})
					c.log.Warn("a NATS stream or consumer is replaced, because absent members have its replicas: readers may get a gap or duplicates",
						"account", account, "stream", g.stream, "consumer", cmp.Or(consumer, new(server.ConsumerInfo)).Name, "error", err)
				}
			}
		}
		return nil
	})
}

// stuckGroups returns the groups of an account that these servers cannot give a leader, without the consumers of a stuck
// stream. The value is this server's copy of the consumer, and nil for a stream.
func (c *Cluster) stuckGroups(account string, servers []string) map[stuckGroup]*server.ConsumerInfo {
	groups, stuck := c.server.RaftGroups(account), map[stuckGroup]*server.ConsumerInfo{}
	add := func(stream string, of *server.ClusterInfo, consumer *server.ConsumerInfo) bool {
		name := cmp.Or(of, new(server.ClusterInfo)).RaftGroup
		g, replicated := groups[name]
		if !slices.ContainsFunc(servers, func(id string) bool { return peerID(id) == g.Leader }) {
			g.Leader = "" // a copy without a vote never forgets its leader
		}
		if !replicated || !lacksQuorum(g, servers) {
			return false
		}
		stuck[stuckGroup{account, stream, name, !g.Observer && g.PIndex > 0}] = consumer
		return true
	}
	streams, _ := embedded.LocalStreams(c.server.NATS, account, server.JSzOptions{Consumer: true, Config: true})
	for _, s := range streams {
		if !add(s.Name, s.Cluster, nil) {
			for _, consumer := range s.Consumer {
				add(s.Name, consumer.Cluster, consumer)
			}
		}
	}
	return stuck
}

// has reports whether this server still has a group. A deletion goes by name, so it would hit the group's replacement.
func (c *Cluster) has(g stuckGroup) bool {
	_, exists := c.server.RaftGroups(g.account)[g.name]
	return exists
}

// replace deletes a stream, which the members then create like any lost stream. For a consumer it has NATS replace an absent
// replica. If the stream has no spare server, it creates the consumer again, at the place that this server knows.
func (c *Cluster) replace(ctx context.Context, js jetstream.JetStream, g stuckGroup, own *server.ConsumerInfo, debts publisher.Debts) error {
	ctx, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	if own == nil { // without a leader, no server may answer
		return js.Conn().PublishRequest(fmt.Sprintf(server.JSApiStreamDeleteT, g.stream), js.Conn().NewInbox(), nil)
	}
	for _, peer := range own.Cluster.Replicas {
		var reply server.ApiResponse
		subject := fmt.Sprintf(server.JSApiConsumerRemovePeerT, g.stream, own.Name)
		if g.votes && !slices.Contains(c.Servers(ctx), peer.Name) &&
			requestJSON(ctx, js.Conn(), subject, server.JSApiConsumerRemovePeerRequest{Peer: peer.Peer}, &reply, &reply) == nil {
			return nil
		}
	}
	stream, err := js.Stream(ctx, g.stream)
	if err != nil {
		return err
	}
	at, err := placeAt(ctx, stream, own.AckFloor.Stream+1)
	if err == nil && c.has(g) { // otherwise another member has deleted the consumer meanwhile
		err = js.Conn().PublishRequest(fmt.Sprintf(server.JSApiConsumerDeleteT, g.stream, own.Name), js.Conn().NewInbox(), nil)
	}
	places := []place{{Config: *own.Config, Position: at.Position, Unread: at.Unread}}
	for again := err == nil; again; again = err != nil && sleep.For(ctx, retryDelay) {
		if c.has(g) { // if the old consumer answered, its deletion would be the last step
			err = errors.New("NATS has not deleted the consumer yet")
		} else {
			err = addConsumers(ctx, js, stream, places, debts, c.log)
		}
	}
	return err
}
