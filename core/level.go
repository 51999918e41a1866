package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// FeatureLevel is the newest level that this release supports. Each release that adds a kind of record, or changes the
// format of snapshots, has a new level.
//
// A cluster writes only what belongs to its own level, so that every member can read it, and so that the operator can go
// back to the release before. The level of a new cluster is the lowest level of its members. Later the operator raises it,
// when every member runs the new release. It never goes down. A cluster below the level of the release before raises its
// level to that floor by itself.
const FeatureLevel = feature.Newest

// levelRaiser raises the feature level of the cluster.
type levelRaiser struct {
	log        log
	store      *store.Store
	proposer   *proposer
	leadership *leadership
	running    context.Context // ends when the server stops
	elected    signal          // this node has a new leader, which may be itself
	timedOut   atomic.Bool     // a client has waited in vain for the founding level
	waits      atomic.Bool     // this node has a leader, and serves when it has the floor; changes under the lock of the state
	stored     atomic.Bool     // the data folder had reached the floor when the member started
	logger     *slog.Logger
}

// raiseTimeout limits the wait until this server has applied a new level.
const raiseTimeout = 10 * time.Second

// raise puts the new level into the log when every member supports it, and waits until this server has applied it.
func (r *levelRaiser) raise(ctx context.Context, level feature.Level) error {
	if level <= r.store.Level() {
		return nil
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

// leaderFirst is how long a follower leaves it to the leader to raise the level of a new cluster, and how long a member
// waits before it proposes a level again.
const leaderFirst = 2 * time.Second

// run raises the cluster to the floor, and a new cluster to the level that all its founders support, until ctx ends.
//
// A leader of this release raises the floor in its first entry; see fsm.FirstRecords. Followers propose the levels too,
// because the leader may run the release before, or may have come too late to be a founder. A proposal is lost only with
// the leader, so it is repeated after each election until the cluster has the level.
func (r *levelRaiser) run(ctx context.Context) {
	var later <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.elected:
			if r.leadership.OwnTerm() == 0 && !r.waits.Load() {
				later = time.After(leaderFirst)
				continue
			}
		case <-later:
		}
		later = nil
		if r.proposeDue(ctx) != nil {
			later = time.After(leaderFirst)
		}
	}
}

// proposeDue proposes the level that the cluster must have, unless it has that level.
func (r *levelRaiser) proposeDue(ctx context.Context) error {
	founding := r.log.FoundingLevel()
	level := max(founding, feature.Floor)
	if feature.Level(level) <= r.store.Level() {
		return nil
	}
	if founding < feature.Floor {
		if err := r.log.CheckFloor(ctx); err != nil { // the record would halt the members that cannot read it
			if ctx.Err() == nil {
				r.logger.Warn("this member serves no clients, because it cannot raise the feature level yet", "level", level, "error", err)
			}
			return err
		}
	}
	return r.proposer.try(txn.Txn{Kind: txn.Raise, Level: level})
}

var errBelowFloor = fmt.Errorf("it waits until the cluster has feature level %d", feature.Floor)

// checkStart returns an error if the member would have to raise the level beside a member that is too old for that. Once
// the log has the raise, an old member must not keep the others from starting: the peer port refuses that member.
func (r *levelRaiser) checkStart(ctx context.Context) error {
	if r.folderHasFloor() {
		r.stored.Store(true)
		return nil
	}
	if err := r.log.CheckFloor(ctx); errors.Is(err, peer.ErrOldRelease) && r.store.Level() < feature.Floor {
		return err
	}
	return nil
}

// folderHasFloor reports whether the state, the founding level or the log on disk has reached the floor.
func (r *levelRaiser) folderHasFloor() bool {
	if r.store.Level() >= feature.Floor || r.log.FoundingLevel() >= feature.Floor {
		return true
	}
	for stored := range r.log.StoredEntries() {
		if raisedLevel(stored) >= feature.Floor {
			return true
		}
	}
	return false
}

// mayShowState reports whether the feature level permits a read-only session. A member that restarts without a snapshot has
// an empty state until a leader commits its log, so the level of that log counts.
func (r *levelRaiser) mayShowState() bool {
	return store.Get(r.store, func(s *fsm.State) bool { return s.Level >= feature.Floor || s.Zxid == 0 && r.stored.Load() })
}

// firstLevelTimeout limits the wait until a new cluster has the feature level of its founders.
const firstLevelTimeout = 5 * time.Second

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

// FeatureLevels implements sdk.Host.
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
