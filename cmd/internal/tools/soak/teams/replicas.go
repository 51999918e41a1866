package teams

import (
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// ReplicaChecks returns a check for each stream of a team. A check returns an error unless every server has a current
// replica of the stream.
func (ts *Teams) ReplicaChecks() (checks []func(context.Context) error) {
	for _, t := range ts.teams {
		for _, kind := range []secretKind{forAccountStream, forTokenStream} {
			checks = append(checks, func(ctx context.Context) error { return t.checkReplicas(ctx, kind) })
		}
	}
	return checks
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
	return CheckGroup(stream.CachedInfo().Cluster, len(t.all.Servers))
}

// CheckGroup returns an error unless a stream or a consumer has a current replica on so many servers.
func CheckGroup(group *jetstream.ClusterInfo, servers int) error {
	current := 1 // the leader has answered
	if group != nil {
		current += len(slices.DeleteFunc(slices.Clone(group.Replicas), func(p *jetstream.PeerInfo) bool { return !p.Current }))
	}
	if want := min(servers, server.StreamMaxReplicas); current < want {
		return fmt.Errorf("only %d of %d replicas are current", current, want)
	}
	return nil
}
