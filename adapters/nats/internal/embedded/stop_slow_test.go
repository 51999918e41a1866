//go:build slow

package embedded

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/goleak"
)

// A server stops while it creates its replicas of streams that a client of another server has asked for.
func TestStopWaitsForReplicasThatAreBeingCreated(t *testing.T) {
	const streams = 3
	running := goleak.IgnoreCurrent()
	leader, follower := startPair(t)
	conn, err := leader.ConnectAsPublisher()
	noError(t, err)
	for i := range streams {
		config := fmt.Appendf(nil, `{"name": "S%d", "num_replicas": 2}`, i)
		noError(t, conn.PublishRequest(fmt.Sprint("$JS.API.STREAM.CREATE.S", i), conn.NewInbox(), config))
	}
	await(t, "the follower creates replicas", func() bool { return len(follower.RaftGroups(server.DEFAULT_GLOBAL_ACCOUNT)) > 0 })
	follower.Stop()
	conn.Close()
	leader.Stop()
	goleak.VerifyNone(t, running)
}
