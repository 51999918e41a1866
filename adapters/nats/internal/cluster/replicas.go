package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
)

const (
	maxReplicas = 5                // NATS keeps no more replicas of a stream
	joinDelay   = 3 * time.Second  // how long one call of ChooseReplicas waits for servers
	joinTimeout = 15 * time.Second // how long the other servers may take to learn that a server has started

	errCodeNoPeers jetstream.ErrorCode = 10005 // the NATS cluster has fewer servers than the stream needs
)

// ChooseReplicas calls create to make a stream with a replica on every connected member. If NATS still lacks servers after
// joinDelay, it fails, and the caller tries again. After joinTimeout it tries fewer replicas, down to a majority.
// [Cluster.MaintainReplicas] adds the others later, but a stream that still grows survives fewer failures.
func (c *Cluster) ChooseReplicas(ctx context.Context, create func(replicas int) error) (err error) {
	status, err := c.host.Status(ctx)
	if err != nil {
		return err
	}
	others, _ := otherMembers(status)
	all := min(len(c.connected(others))+1, maxReplicas)
	deadline := time.Now().Add(joinDelay)
	for replicas := all; replicas > all/2; {
		if err = create(replicas); err == nil {
			return nil
		}
		if problem, ok := errors.AsType[*jetstream.APIError](err); !ok || problem.ErrorCode != errCodeNoPeers {
			return err
		}
		select {
		case <-time.After(time.Until(deadline)):
			if time.Since(c.firstLack()) < joinTimeout-joinDelay {
				return waiting{err}
			}
			replicas--
		case <-time.After(jsapi.MinRetryDelay):
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		}
	}
	return err
}

// MaintainReplicas keeps a replica of each stream on every member, until ctx ends or stop is called.
func (c *Cluster) MaintainReplicas(ctx context.Context, js jetstream.JetStream) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { // ends with ctx
		defer close(done)
		_ = everyCheck(ctx, func(time.Time) error {
			if err := c.adjustReplicas(ctx, js); err != nil && ctx.Err() == nil {
				c.log.Debug("a stream does not have its copies yet", "error", err)
			}
			return nil
		})
	}()
	return func() { cancel(); <-done }
}

// WantedReplicas returns the number of servers that should keep a copy of each stream. It returns 0 unless this server leads
// the NATS cluster, because the leader alone is sure to know them all.
func (c *Cluster) WantedReplicas(ctx context.Context) int {
	status, _ := c.host.Status(ctx) // without one there is no roster
	r, ok := c.roster(status)
	if !ok || !c.server.NATS.JetStreamIsLeader() {
		return 0
	}
	if len(r.former) > 0 { // with fewer replicas, nats-server might keep just those of former members
		return 0
	}
	return min(len(r.members), maxReplicas) // some members may have no embedded server
}

// adjustReplicas gives each shared stream the wanted replicas.
func (c *Cluster) adjustReplicas(ctx context.Context, js jetstream.JetStream) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	want := c.WantedReplicas(ctx)
	if want == 0 {
		return nil
	}
	streams, err := askStreams(ctx, js)
	for _, stream := range streams {
		if config := stream.CachedInfo().Config; config.Replicas != want && restore.Complete(stream.CachedInfo()) {
			if want < config.Replicas {
				c.WarnOfFixedReplicas(ctx, stream, want)
			}
			_, err := jsapi.ChangeStream(ctx, js.Conn(), config.Name, func(info *jetstream.StreamInfo) error {
				info.Config.Replicas = want
				return nil
			})
			if err != nil {
				return fmt.Errorf("stream %s: %d copies: %w", config.Name, want, err)
			}
			c.log.Info("the members keep copies of the stream", "stream", config.Name, "copies", want)
		}
	}
	return err
}

// WarnOfFixedReplicas names the consumers that ask for more replicas than a stream is about to have. The log also gets
// the attributes in where.
func (c *Cluster) WarnOfFixedReplicas(ctx context.Context, stream jetstream.Stream, replicas int, where ...any) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	for consumer := range stream.ListConsumers(ctx).Info() {
		if consumer.Config.Replicas > replicas {
			c.log.With(where...).Warn(
				"a consumer asks for more replicas than there are members: it keeps its place, but its program must leave num_replicas out",
				"stream", consumer.Stream, "consumer", consumer.Name, "replicas", consumer.Config.Replicas, "members", replicas)
		}
	}
}

// askStreams returns the streams whose leaders answer, and the errors of the others. It avoids the request that lists them
// with their state, because that can crash a nats-server that is shutting down.
func askStreams(ctx context.Context, js jetstream.JetStream) (streams []jetstream.Stream, err error) {
	names := js.StreamNames(ctx)
	for name := range names.Name() {
		if stream, problem := js.Stream(ctx, name); problem != nil {
			err = errors.Join(err, fmt.Errorf("stream %s: %w", name, problem))
		} else {
			streams = append(streams, stream)
		}
	}
	return streams, errors.Join(err, names.Err())
}
