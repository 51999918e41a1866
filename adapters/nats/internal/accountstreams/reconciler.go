package accountstreams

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

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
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

// reconciler creates and deletes the streams, and gives them their replicas and their size. Only the leader of a NATS
// cluster does that.
type reconciler struct {
	*run
	states map[*embedded.StreamAccount]*checkState // only keepChecking uses the map

	expectReaders func(account string) // is called when a NATS account may get the readers of another stream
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
func (s *reconciler) keepChecking(ctx context.Context) {
	s.expectReaders = func(account string) { s.missing.Start(ctx, account) }
	var checking sync.WaitGroup
	defer checking.Wait()
	turns := semaphore.NewWeighted(parallelChecks)
	for ctx.Err() == nil {
		record, former := s.record.Load(), s.states
		s.states = map[*embedded.StreamAccount]*checkState{}
		for account, check := range s.checks(ctx, record) {
			state := cmp.Or(former[account], new(checkState))
			s.states[account] = state
			if state.busy.Load() || !check.ended && check.replicas == state.replicas && time.Since(state.well) < calmInterval {
				continue
			}
			state.busy.Store(true)
			checking.Go(func() {
				defer state.busy.Store(false)
				if turns.Acquire(ctx, 1) == nil {
					defer turns.Release(1)
					s.check(ctx, account, check, state)
				}
			})
		}
		s.forget(former)
		record.await(ctx, checkInterval)
	}
}

// forget clears the faults of the stream accounts for which this member no longer has work, once their last check has ended.
func (s *reconciler) forget(former map[*embedded.StreamAccount]*checkState) {
	for account, state := range former {
		switch {
		case s.states[account] != nil:
		case state.busy.Load():
			s.states[account] = state
		default:
			s.faults.clear(account.ID, ofReconciler)
		}
	}
}

// goal says what a stream should be.
type goal struct {
	ended    bool
	replicas int // 0 if another member decides
	streams  int // that share the disk
}

// checks returns the goal of each stream account for which this member has work.
func (s *reconciler) checks(ctx context.Context, record *record) map[*embedded.StreamAccount]goal {
	goals, open := map[*embedded.StreamAccount]goal{}, s.Server.StreamAccounts().All()
	if len(open)+len(record.List) == 0 {
		return nil
	}
	g := goal{replicas: 1, streams: len(record.List)}
	if s.Cluster != nil {
		g.replicas = s.Cluster.WantedReplicas(ctx)
	}
	for _, stream := range record.List {
		account, err := s.Server.StreamAccounts().Open(stream.ID)
		if err == nil && g.replicas > 0 {
			goals[account] = g
		}
	}
	for _, account := range open {
		if !isListed(record.Streams, account) {
			goals[account] = goal{ended: true, replicas: g.replicas}
		}
	}
	return goals
}

func isListed(all sdk.Streams, account *embedded.StreamAccount) bool {
	return slices.ContainsFunc(all.List, func(s sdk.Stream) bool { return s.ID == account.ID })
}

func (s *reconciler) check(life context.Context, account *embedded.StreamAccount, g goal, state *checkState) {
	ctx, cancel := context.WithTimeout(life, jsapi.RequestTimeout)
	defer cancel()
	var err error
	if g.ended {
		err = s.remove(ctx, account, g.replicas > 0)
	} else {
		err = s.provide(ctx, life, account, g, state)
	}
	if err != nil {
		state.well = time.Time{}
		s.faults.note(account.ID, ofReconciler, err)
		return
	}
	if !g.ended { // otherwise the stream may only be newer than the record, and must still be created
		state.well, state.replicas = time.Now(), g.replicas
	}
	s.faults.clear(account.ID, ofReconciler)
}

// remove deletes the stream of an account that has ended, or has the leader do so, and then closes the account.
func (s *reconciler) remove(ctx context.Context, account *embedded.StreamAccount, leads bool) error {
	now, err := s.Host.AwaitStreams(ctx, 0)
	if err != nil || isListed(now, account) || account.ID > now.Zxid { // this member may not have applied its addition yet
		return err
	}
	if leads {
		err := s.oweGapForOverlap(ctx, account)
		if err != nil {
			s.Log.Warn("the readers of a removed stream may get no gap on the shared one", "stream", account.ID, "error", err)
		}
		err = account.JetStream.DeleteStream(ctx, s.Stream.Name)
		if err == nil {
			s.expectReaders(server.DEFAULT_GLOBAL_ACCOUNT)
			s.Log.Info("the stream of an account is deleted", "stream", account.ID)
		} else if !errors.Is(err, jetstream.ErrStreamNotFound) {
			return fmt.Errorf("delete it: %w", err)
		}
		s.Durables.DeleteRemoved(ctx, now)
	}
	copies, err := embedded.LocalStreams(s.Server.NATS, account.Name, server.JSzOptions{})
	switch {
	case err != nil:
	case len(copies) == 0:
		err = s.Server.StreamAccounts().Close(account)
	case !leads:
		err = s.Cluster.Introduce(ctx, account) // the leader may never have known it
	}
	return err
}

// provide creates or updates a stream, and returns an error unless it has all its copies. Only life limits a fill.
func (s *reconciler) provide(ctx, life context.Context, account *embedded.StreamAccount, g goal, state *checkState) error {
	stream, err := s.lookUp(ctx, account)
	if errors.Is(err, errIncomplete) {
		return s.deleteIncomplete(ctx, account, stream.CachedInfo())
	} else if errors.Is(err, jetstream.ErrStreamNotFound) {
		s.expectReaders(account.Name)
		return s.create(ctx, life, account, g)
	} else if err != nil {
		return err
	}
	info := stream.CachedInfo()
	config, limit := info.Config, s.Disk.ShareOf(g.streams, int64(info.State.Bytes), info.Config.MaxBytes)
	if config.Replicas == g.replicas && config.MaxBytes == limit {
		return state.checkCopies(info)
	}
	if config.Replicas < g.replicas {
		if err := s.Cluster.Introduce(ctx, account); err != nil {
			return err
		}
	} else if config.Replicas > g.replicas && s.Cluster != nil {
		s.Cluster.WarnOfFixedReplicas(ctx, stream, g.replicas, "home", account.ID)
	}
	resize := func(info *jetstream.StreamInfo) error {
		info.Config.Replicas, info.Config.MaxBytes, info.Config.MaxConsumers = g.replicas, limit, maxConsumers
		consumers.NoteShrinking(ctx, s.Stream.Prefix, stream, info)
		return nil
	}
	nearlyFull := int64(info.State.Bytes) > limit/4*3
	if limit < config.MaxBytes && nearlyFull { // NATS may drop messages before the feeder has seen the consumers
		_, err = publisher.Debts{Dir: s.Disk.Dir, Account: account.Name}.Add(ctx, account.JetStream, config.Name, resize)
	} else {
		_, err = jsapi.ChangeStream(ctx, account.JetStream.Conn(), config.Name, resize)
	}
	if err != nil {
		return fmt.Errorf("give it %d copies: %w", g.replicas, err)
	}
	return errors.New("its copies are being changed") // so the next check comes soon
}

// deleteIncomplete deletes a stream whose fill or move into the NATS cluster no member can finish. It always returns an
// error, so the next check comes soon.
func (s *reconciler) deleteIncomplete(ctx context.Context, account *embedded.StreamAccount, info *jetstream.StreamInfo) error {
	filling := info.Config.Description == backlog.Unfinished
	if filling && Filled(ctx, s.Server, account) > 0 || !filling && s.Cluster != nil && s.Cluster.MayBeMoving(ctx) {
		return errIncomplete
	}
	if _, err := s.lookUp(ctx, account); !errors.Is(err, errIncomplete) { // the move may have ended before the roll call
		return cmp.Or(err, errIncomplete)
	}
	if err := account.JetStream.DeleteStream(ctx, s.Stream.Name); err != nil {
		return fmt.Errorf("%w: delete it: %w", errIncomplete, err)
	}
	s.Log.Warn("the stream of an account begins again, because no member finishes its fill or its move into the NATS cluster", "stream", account.ID)
	return errIncomplete
}

func (s *reconciler) create(ctx, life context.Context, account *embedded.StreamAccount, g goal) error {
	create := func(replicas int) error {
		config := s.Stream.Config(replicas)
		config.Description = "the changes of the Grove tree that one account may read, in order"
		config.MaxBytes, config.MaxConsumers = s.Disk.ShareOf(g.streams, 0, 0), maxConsumers
		config.FirstSeq = publisher.UnusedAccountSequence() // its readers can come from the shared stream, or from a removed one
		return s.fill(life, account, config)
	}
	if s.Cluster == nil {
		return create(1)
	}
	return s.Cluster.CreateInAccount(ctx, account, g.replicas, create)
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
