package homes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

const (
	checkInterval  = time.Second      // between two checks of a stream that needs work
	calmInterval   = 15 * time.Second // and of one that was well
	parallelChecks = 16

	maxConsumers = 256 // of one stream
)

// steward creates and deletes the streams, and gives them their replicas and their size. Only the leader of a NATS cluster
// does that.
type steward struct {
	*run
	states map[*embedded.Home]*checkState // only keepChecking uses the map
}

// checkState belongs to the goroutine of a check while busy is set.
type checkState struct {
	busy     atomic.Bool
	well     time.Time // when the stream was last found well; zero if it was not at the last check
	replicas int       // that it had then
	lags     map[string]uint64
}

// keepChecking starts the checks that are due, until ctx ends. It does not wait for them, so a stream without a leader does
// not delay the others.
func (s *steward) keepChecking(ctx context.Context) {
	var checking sync.WaitGroup
	defer checking.Wait()
	turns := semaphore.NewWeighted(parallelChecks)
	for ctx.Err() == nil {
		record, former := s.record.Load(), s.states
		s.states = map[*embedded.Home]*checkState{}
		for home, check := range s.checks(ctx, record) {
			state := cmp.Or(former[home], new(checkState))
			s.states[home] = state
			if state.busy.Load() || !check.ended && check.replicas == state.replicas && time.Since(state.well) < calmInterval {
				continue
			}
			state.busy.Store(true)
			checking.Go(func() {
				defer state.busy.Store(false)
				if turns.Acquire(ctx, 1) == nil {
					defer turns.Release(1)
					s.check(ctx, home, check, state)
				}
			})
		}
		s.forget(former)
		record.await(ctx, checkInterval)
	}
}

// forget clears the faults of the homes for which this member no longer has work, once their last check has ended.
func (s *steward) forget(former map[*embedded.Home]*checkState) {
	for home, state := range former {
		switch {
		case s.states[home] != nil:
		case state.busy.Load():
			s.states[home] = state
		default:
			s.faults.clear(home.ID, ofSteward)
		}
	}
}

// goal says what a stream should be.
type goal struct {
	ended    bool
	replicas int // 0 if another member decides
	streams  int // that share the disk
}

// checks returns the goal of each home for which this member has work.
func (s *steward) checks(ctx context.Context, record *record) map[*embedded.Home]goal {
	goals, open := map[*embedded.Home]goal{}, s.Server.Homes().All()
	if len(open)+len(record.List) == 0 {
		return nil
	}
	g := goal{replicas: 1, streams: len(record.List)}
	if s.Cluster != nil {
		g.replicas = s.Cluster.WantedReplicas(ctx)
	}
	for _, stream := range record.List {
		home, err := s.Server.Homes().Open(stream.ID)
		if err == nil && g.replicas > 0 {
			goals[home] = g
		}
	}
	for _, home := range open {
		if !isListed(record.Streams, home) {
			goals[home] = goal{ended: true, replicas: g.replicas}
		}
	}
	return goals
}

func isListed(all sdk.Streams, home *embedded.Home) bool {
	return slices.ContainsFunc(all.List, func(s sdk.Stream) bool { return s.ID == home.ID })
}

func (s *steward) check(ctx context.Context, home *embedded.Home, g goal, state *checkState) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	var err error
	if g.ended {
		err = s.remove(ctx, home, g.replicas > 0)
	} else {
		err = s.provide(ctx, home, g, state)
	}
	if err != nil {
		state.well = time.Time{}
		s.faults.note(home.ID, ofSteward, err)
		return
	}
	state.well, state.replicas = time.Now(), g.replicas
	s.faults.clear(home.ID, ofSteward)
}

// remove deletes the stream of a home that has ended, or has the leader do so, and then closes the home.
func (s *steward) remove(ctx context.Context, home *embedded.Home, leads bool) error {
	now, err := sdk.Complete(s.Host).AwaitStreams(ctx, 0)
	if err != nil || isListed(now, home) || home.ID > now.Zxid { // this member may not have applied its addition yet
		return err
	}
	if leads {
		err := home.JetStream.DeleteStream(ctx, s.Stream.Name)
		if err == nil {
			s.Log.Info("the stream of an account is deleted", "stream", home.ID)
		} else if !errors.Is(err, jetstream.ErrStreamNotFound) {
			return fmt.Errorf("delete it: %w", err)
		}
	}
	copies, err := embedded.LocalStreams(s.Server.Server, home.Name, server.JSzOptions{})
	switch {
	case err != nil:
	case len(copies) == 0:
		s.Server.Homes().Close(home)
	case !leads:
		err = s.Cluster.Introduce(ctx, home) // the leader may never have known it
	}
	return err
}

// provide creates or updates a stream, and returns an error unless it has all its copies.
func (s *steward) provide(ctx context.Context, home *embedded.Home, g goal, state *checkState) error {
	stream, err := s.lookUp(ctx, home)
	if errors.Is(err, errIncomplete) {
		return s.deleteIncomplete(ctx, home)
	} else if errors.Is(err, jetstream.ErrStreamNotFound) {
		return s.create(ctx, home, g)
	} else if err != nil {
		return err
	}
	info := stream.CachedInfo()
	config, limit := info.Config, s.Disk.ShareOf(g.streams, int64(info.State.Bytes), info.Config.MaxBytes)
	if config.Replicas == g.replicas && config.MaxBytes == limit {
		return state.checkCopies(info)
	}
	if config.Replicas < g.replicas {
		if err := s.Cluster.Introduce(ctx, home); err != nil {
			return err
		}
	} else if config.Replicas > g.replicas && s.Cluster != nil {
		s.Cluster.WarnOfFixedReplicas(ctx, stream, g.replicas, "home", home.ID)
	}
	if config.Replicas != g.replicas {
		info, err = stream.Info(ctx) // the feeder may have changed the metadata meanwhile
		if err != nil {
			return err
		}
		config = info.Config
	}
	nearlyFull := int64(info.State.Bytes) > limit/4*3
	drops := limit < config.MaxBytes && nearlyFull // perhaps before the feeder has seen the consumers
	config.Replicas, config.MaxBytes, config.MaxConsumers = g.replicas, limit, maxConsumers
	if drops {
		_, err = publisher.Debts{Dir: s.Disk.Dir, Account: home.Name}.Add(ctx, home.JetStream, config)
	} else {
		_, err = home.JetStream.UpdateStream(ctx, config)
	}
	if err != nil {
		return fmt.Errorf("give it %d copies: %w", g.replicas, err)
	}
	return errors.New("its copies are being changed") // so the next check comes soon
}

// deleteIncomplete deletes a stream whose move into the NATS cluster no member can finish. It always returns an error,
// so the next check comes soon.
func (s *steward) deleteIncomplete(ctx context.Context, home *embedded.Home) error {
	if s.Cluster != nil && s.Cluster.MayBeMoving(ctx) {
		return errIncomplete
	}
	if _, err := s.lookUp(ctx, home); !errors.Is(err, errIncomplete) { // the move may have ended before the roll call
		return cmp.Or(err, errIncomplete)
	}
	if err := home.JetStream.DeleteStream(ctx, s.Stream.Name); err != nil {
		return fmt.Errorf("%w: delete it: %w", errIncomplete, err)
	}
	s.Log.Warn("the stream of an account begins again, because no member finishes its move into the NATS cluster", "stream", home.ID)
	return errIncomplete
}

func (s *steward) create(ctx context.Context, home *embedded.Home, g goal) error {
	create := func(replicas int) error {
		config := s.Stream.Config(replicas)
		config.Description = "the changes of the Grove tree that one account may read, in order"
		config.MaxBytes, config.MaxConsumers = s.Disk.ShareOf(g.streams, 0, 0), maxConsumers
		config.FirstSeq = publisher.UnusedSequence() // its readers can come from the shared stream, or from a removed one
		_, err := home.JetStream.CreateStream(ctx, config)
		return err
	}
	if s.Cluster == nil {
		return create(1)
	}
	return s.Cluster.CreateInHome(ctx, home, g.replicas, create)
}

// checkCopies returns an error if a stream has no leader, or a copy that gains no ground. The monitor of the shared stream
// reports a member that is offline.
func (c *checkState) checkCopies(info *jetstream.StreamInfo) (err error) {
	if info.Cluster == nil || info.Cluster.Name == "" {
		return nil
	}
	if info.Cluster.Leader == "" {
		return errors.New("it has no leader")
	}
	if have := len(info.Cluster.Replicas) + 1; have < info.Config.Replicas {
		return fmt.Errorf("it has only %d of its %d copies", have, info.Config.Replicas)
	}
	before := c.lags
	c.lags = map[string]uint64{}
	for _, replica := range info.Cluster.Replicas {
		c.lags[replica.Name] = replica.Lag
		if !replica.Current && !replica.Offline && replica.Lag >= before[replica.Name] {
			err = fmt.Errorf("its copy on %s is behind", replica.Name)
		}
	}
	return err
}
