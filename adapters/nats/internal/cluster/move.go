package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// A standalone server has its own streams, with durable consumers. When it joins the NATS cluster, its member moves them
// there. The first member restores each whole stream from a snapshot. The others find the stream, and only add their
// consumers, each at the change where it was.

// metadataOrigin is the key in a stream's metadata that names the member that has restored the stream.
const metadataOrigin = "grove.from"

// copyTimeout is how long a move waits for the next chunk of a snapshot, and for the replicas to catch up.
const copyTimeout = 10 * time.Second

// errNotRestored means that another member has begun to restore a stream, and has been interrupted.
var errNotRestored = errors.New("has not restored the stream yet")

// MoveStreams moves the streams of the standalone server into the NATS cluster, and deletes them from its folder. It retries
// until it succeeds or ctx ends. Js must be connected to the server of c as the publisher.
func (m *Member) MoveStreams(ctx context.Context, c *Cluster, js jetstream.JetStream) error {
	defer m.moveLock.release()
	if !m.dirs.hasStandaloneStreams() {
		return nil
	}
	return m.retry(ctx, func() error {
		if err := m.moveLock.acquire(ctx); err != nil {
			return err
		}
		locked, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		held := m.moveLock.held
		defer context.AfterFunc(held, func() { cancel(context.Cause(held)) })()
		if err := m.moveAll(locked, c, js); err != nil {
			if errors.Is(err, errNotRestored) { // the other member needs the lock to finish
				m.moveLock.release()
			}
			return fmt.Errorf("the streams of the embedded server are not in the cluster yet: %w", err)
		}
		if err := os.RemoveAll(m.dirs.standalone()); err != nil {
			return err
		}
		return m.registry.setClaim(ctx, false)
	})
}

// MayCreateStream returns an error while a stream is missing in the NATS cluster and another member has yet to
// move it there.
func (m *Member) MayCreateStream(ctx context.Context, js jetstream.JetStream, name string) error {
	if _, err := lookUp(ctx, js, name, true); !errors.Is(err, jetstream.ErrStreamNotFound) {
		if err != nil {
			err = fmt.Errorf("stream %s: %w", name, err)
		}
		return err
	}
	claimants, err := m.registry.claimants(ctx)
	if err == nil && len(claimants) > 0 {
		err = fmt.Errorf("%s has the stream and has not moved it into the cluster yet", strings.Join(claimants, ", "))
	}
	return err
}

// lookUp returns a stream of the NATS cluster; with needsLeader it waits until the stream has a leader. No server answers a
// request that was sent during an election, or before the routes were open, so the first attempts are short.
func lookUp(ctx context.Context, js jetstream.JetStream, name string, needsLeader bool) (stream jetstream.Stream, err error) {
	for _, timeout := range append(slices.Repeat([]time.Duration{2 * retryDelay}, 10), jsapi.RequestTimeout) {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		if stream, err = js.Stream(attempt, name); err == nil && needsLeader {
			if group := stream.CachedInfo().Cluster; group != nil && group.Leader == "" {
				err = errors.New("it has no leader")
				<-attempt.Done()
			}
		}
		unanswered := attempt.Err() != nil
		cancel()
		if err == nil || !unanswered {
			break
		}
	}
	return stream, err
}

// moveAll opens the streams of the standalone server, and moves each of them.
func (m *Member) moveAll(ctx context.Context, c *Cluster, to jetstream.JetStream) error {
	conn, stop, err := embedded.OpenStore(m.config.Server)
	if err != nil {
		return err
	}
	defer stop()
	from, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	streams := from.ListStreams(ctx)
	for info := range streams.Info() {
		move := &streamMove{from: from, to: to, name: info.Config.Name, last: info.State.LastSeq, cluster: c, registry: m.registry}
		how, err := move.run(ctx)
		if err != nil {
			return fmt.Errorf("stream %s: %w", info.Config.Name, err)
		}
		m.config.Log.Info("a stream of the embedded server was moved into the cluster", "stream", info.Config.Name,
			"messages", info.State.Msgs, "consumers", info.State.Consumers, "how", how)
	}
	return streams.Err()
}

// streamMove moves one stream from the standalone server into the NATS cluster.
type streamMove struct {
	from, to jetstream.JetStream
	name     string
	last     uint64 // the sequence number of the source's last message
	cluster  *Cluster
	registry registry
}

// run restores the stream, or merges its consumers into the stream that the NATS cluster has. How says which, for the log.
func (m *streamMove) run(ctx context.Context) (how string, err error) {
	target, err := lookUp(ctx, m.to, m.name, false)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		if err = m.restore(ctx); err != nil {
			return "", err
		}
		return "restored", m.awaitReplicas(ctx)
	}
	if err != nil {
		return "", err
	}
	info := target.CachedInfo()
	switch origin, empty := info.Config.Metadata[metadataOrigin], info.State.LastSeq == 0 && m.last > 0; {
	case empty && origin == m.cluster.self: // the restore has failed
		return "", errors.Join(errors.New("the restore begins again"), m.to.DeleteStream(ctx, m.name))
	case empty && origin != "" && m.mayStillMove(ctx, origin):
		return "", fmt.Errorf("%s %w", origin, errNotRestored)
	case origin == m.cluster.self && info.State.LastSeq >= m.last: // the process ended before it deleted the source
		return "restored before", m.awaitReplicas(ctx)
	}
	return "joined", m.mergeConsumers(ctx, target)
}

// mayStillMove reports whether another member still has streams to move. In doubt it returns true.
func (m *streamMove) mayStillMove(ctx context.Context, member string) bool {
	claimants, err := m.registry.claimants(ctx)
	return err != nil || slices.Contains(claimants, member)
}

// awaitReplicas waits until a majority of the replicas has all messages. Until then the source must not be deleted.
func (m *streamMove) awaitReplicas(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	for behind := time.Now(); ; {
		target, err := lookUp(ctx, m.to, m.name, false)
		if err != nil || target.CachedInfo().State.LastSeq < m.last || !majorityIsCurrent(target.CachedInfo()) {
			behind = time.Now()
		} else if time.Since(behind) >= checkInterval { // a new replica counts as current until it has asked for the messages
			return nil
		}
		select {
		case <-time.After(jsapi.MinRetryDelay):
		case <-ctx.Done():
			return errors.Join(errors.New("the servers have not copied the stream yet"), err)
		}
	}
}

// majorityIsCurrent reports whether a majority of a stream's replicas has all that its leader has.
func majorityIsCurrent(info *jetstream.StreamInfo) bool {
	if info.Cluster == nil || info.Cluster.Leader == "" {
		return false
	}
	current := 1
	for _, peer := range info.Cluster.Replicas {
		if peer.Current {
			current++
		}
	}
	return current > info.Config.Replicas/2
}
