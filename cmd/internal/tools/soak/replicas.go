package soak

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	streamPatience  = 15 * time.Second           // Grove replaces a stream whose replicas have had no majority for so long
	replicasTimeout = 5*time.Minute + 2*patience // NATS can ban a member that was removed and added again for five minutes
)

// awaitReplicas waits until every node has its replicas of all streams, or until ctx ends. Before that, a long fault
// would be a second failure, after which Grove replaces the streams and their consumers get old changes again.
func (t *trial) awaitReplicas(ctx context.Context) error {
	began := time.Now()
	for _, check := range append(t.whole.teams.ReplicaChecks(), t.checkSharedReplicas) {
		for err := check(ctx); err != nil && sleep.For(ctx, 500*time.Millisecond); err = check(ctx) {
			if time.Since(began) > replicasTimeout {
				return fmt.Errorf("a NATS stream lacks replicas after %v: %w", replicasTimeout, err)
			}
		}
	}
	if waited := time.Since(began); waited > streamPatience {
		fmt.Fprintf(t.cfg.Out, "%s  waited %v for the replicas of NATS\n", time.Now().Format(time.TimeOnly), waited.Round(time.Second))
	}
	return nil
}

func (t *trial) checkSharedReplicas(ctx context.Context) error {
	conn, stream, err := t.events.open(ctx)
	if err != nil {
		return err
	}
	conn.Close()
	return teams.CheckGroup(stream.CachedInfo().Cluster, len(t.nodes))
}
