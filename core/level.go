package core

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/poll"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// FeatureLevel is the newest level that this release supports. Each release that adds a kind of record, or changes the
// format of snapshots, has a new level: releases 0.1.0 to 0.7.0 have the levels 1 to 7, and this release has 8.
//
// A cluster writes only what belongs to its own level, so that every member can read it, and so that the operator can go
// back to the release before. The level of a new cluster is the lowest level of its members. Later the operator raises it,
// when every member runs the new release. It never goes down.
const FeatureLevel = feature.Newest

// LinksLevel is the feature level from which on every member serves Node.Link.
const LinksLevel = int(feature.MemberLinks)

// NATSGenerationsLevel is the feature level from which on every member can follow when a majority replaces the NATS cluster.
const NATSGenerationsLevel = int(feature.NATSGenerations)

// levelRaiser raises the feature level of the cluster.
type levelRaiser struct {
	log        log
	store      *store.Store
	proposer   *proposer
	leadership *leadership
	running    context.Context // ends when the server stops
	elected    signal          // this node has a new leader, which may be itself
	timedOut   atomic.Bool     // a client has waited in vain for the founding level
}

// raiseTimeout limits the wait until this server has applied a new level.
const raiseTimeout = 10 * time.Second

// raise puts the new level into the log when every member supports it, and waits until this server has applied it.
func (r *levelRaiser) raise(ctx context.Context, level feature.Level) error {
	if level <= r.store.Level() {
		return nil // members of the first release could not even read the record
	}
	for id, supported := range r.log.Levels(ctx) {
		switch {
		case supported == 0:
			return fmt.Errorf("%w: member %s does not answer, so its feature level is not known", sdk.CodeNewConfigNoQuorum, id)
		case feature.Level(supported) < level:
			return fmt.Errorf("%w: member %s supports feature level %d, and not %d", sdk.CodeBadArguments, id, supported, level)
		}
	}
	if err := r.proposer.Propose(ctx, txn.Txn{Kind: txn.Raise, Level: uint64(level)}); err != nil {
		return err
	}
	// The audit log needs the outcome, even if the operator has gone.
	if !poll.Until(r.running, raiseTimeout, func() bool { return r.store.Level() >= level }) {
		return errors.New("the cluster has not raised the level in time: run 'grove member upgrade' again")
	}
	return nil
}

// leaderFirst is how long a follower leaves it to the leader to raise the level of a new cluster.
const leaderFirst = 2 * time.Second

// raiseNewCluster gives a new cluster the level that all its founders support. It runs until ctx ends.
//
// A proposal is lost only with the leader, so it is repeated after each election until the cluster has the level. Followers
// propose it too, because the leader may have an earlier release, or may have come too late to be a founder.
func (r *levelRaiser) raiseNewCluster(ctx context.Context) {
	var later <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.elected:
			if r.leadership.OwnTerm() == 0 {
				later = time.After(leaderFirst)
				continue
			}
		case <-later:
		}
		later = nil
		level := r.log.FoundingLevel()
		if feature.Level(level) > r.store.Level() && r.proposer.try(txn.Txn{Kind: txn.Raise, Level: level}) != nil {
			later = time.After(leaderFirst)
		}
	}
}

// awaitFounding waits until the cluster has the level with which it was founded. A new cluster serves before it has applied
// that level, and its first clients must not be told that an operation needs an upgrade. After one timeout no client waits
// again: a lower level is better than no service.
func (r *levelRaiser) awaitFounding(ctx context.Context) error {
	done := func() bool { return r.store.Level() >= feature.Level(r.log.FoundingLevel()) || r.timedOut.Load() }
	if done() || poll.Until(ctx, firstLevelTimeout, done) {
		return nil
	}
	if ctx.Err() == nil {
		r.timedOut.Store(true)
	}
	return ctx.Err()
}

// Level returns the feature level of the cluster, as far as this node has applied its log.
func (n *Node) Level() int { return int(n.store.Level()) }

// levelTimeout is how long the other members may take to report their feature levels. It is short, because monitoring
// programs wait for the answer too.
const levelTimeout = 500 * time.Millisecond

// FeatureLevels implements sdk.Leveler.
func (n *Node) FeatureLevels(ctx context.Context) sdk.FeatureLevels {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(levelTimeout))
	defer cancel()
	levels := sdk.FeatureLevels{Members: make(map[string]int)}
	for id, supported := range n.log.Levels(ctx) {
		levels.Members[id] = int(supported)
	}
	levels.Cluster = n.Level()
	return levels
}
