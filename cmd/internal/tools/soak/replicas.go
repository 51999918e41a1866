package soak

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	streamPatience  = 15 * time.Second         // Grove replaces a stream whose replicas have had no majority for so long
	replicasTimeout = 5*time.Minute + patience // NATS can ban a member that was removed and added again for five minutes
)

// awaitReplicas waits until every node has its replicas of all streams, or until ctx ends. Before that, a long fault
// would be a second failure, after which Grove replaces the streams and their consumers get old changes again.
func (t *trial) awaitReplicas(ctx context.Context) error {
	for end := time.Now().Add(replicasTimeout); ; {
		err := t.checkReplicas(ctx)
		if err == nil || !sleep.For(ctx, time.Second) {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("NATS lacks replicas after %v: %w", replicasTimeout, err)
		}
	}
}

func (t *trial) checkReplicas(ctx context.Context) error {
	conn, stream, err := t.events.open(ctx)
	if err == nil {
		conn.Close()
		err = teams.CheckGroup(stream.CachedInfo().Cluster, len(t.nodes))
	}
	if err != nil {
		return fmt.Errorf("the shared stream: %w", err)
	}
	return t.whole.teams.CheckReplicas(ctx)
}
