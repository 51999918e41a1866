package teams

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go/jetstream"
)

// CheckReplicas returns an error unless every server has a current replica of each team's streams and their consumers.
func (ts *Teams) CheckReplicas(ctx context.Context) error {
	for _, t := range ts.teams {
		err := errors.Join(t.checkReplicas(ctx, forAccountStream), t.checkReplicas(ctx, forTokenStream))
		if err != nil {
			return fmt.Errorf("a stream of %s: %w", t.name, err)
		}
	}
	return nil
}

func (t *team) checkReplicas(ctx context.Context, kind secretKind) error {
	conn, err := dialNATS(t.login(kind))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	js, _ := jetstream.New(conn) // fails only for a wrong option
	stream, err := js.Stream(ctx, "GROVE")
	if err != nil {
		return err
	}
	consumer, err := stream.Consumer(ctx, consumerName)
	if err != nil {
		return err
	}
	servers := len(t.all.Servers)
	return errors.Join(CheckGroup(stream.CachedInfo().Cluster, servers), CheckGroup(consumer.CachedInfo().Cluster, servers))
}

// CheckGroup returns an error unless a stream or a consumer has a current replica on so many servers.
func CheckGroup(group *jetstream.ClusterInfo, servers int) error {
	const mostReplicas = 5 // the limit of NATS
	current := 1           // the leader has answered
	if group != nil {
		current += len(slices.DeleteFunc(slices.Clone(group.Replicas), func(p *jetstream.PeerInfo) bool { return !p.Current }))
	}
	if want := min(servers, mostReplicas); current < want {
		return fmt.Errorf("only %d of %d replicas are current", current, want)
	}
	return nil
}
