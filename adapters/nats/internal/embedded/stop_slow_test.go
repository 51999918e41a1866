//go:build slow

package embedded

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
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

// A server stops right after its start, while it reads from the meta group which consumers it has. If it stored that
// incomplete list, it would delete the other consumers after its next start.
func TestServerThatStopsDuringItsRecoveryKeepsAllConsumers(t *testing.T) {
	const consumers = 40
	killed := t.TempDir()
	leader, follower := startPair(t)
	defer leader.Stop()
	defer func() { follower.Stop() }()
	conn, err := leader.ConnectAsPublisher()
	noError(t, err)
	defer conn.Close()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	noError(t, err)
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", Replicas: 2})
	noError(t, err)
	for i := range consumers {
		_, err := stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: fmt.Sprint("C", i)})
		noError(t, err)
	}
	restart := func() {
		follower.Stop()
		follower = startInCluster(t, follower.NATS.Name(), killed, leader.NATS.ClusterAddr())
	}
	known := func() int { return len(follower.RaftGroups(server.DEFAULT_GLOBAL_ACCOUNT)) - 1 } // the stream has a group too
	await(t, "the follower has all consumers", func() bool { return known() == consumers })
	noError(t, os.CopyFS(killed, os.DirFS(follower.Dir()))) // the files that a kill leaves

	restart()
	await(t, "the follower knows a consumer", func() bool { return known() > 0 })
	restart()
	await(t, "the follower has recovered", func() bool {
		return follower.NATS.Healthz(&server.HealthzOptions{JSMetaOnly: true}).Error == ""
	})
	if got := known(); got != consumers {
		t.Errorf("the follower knows %d of %d consumers", got, consumers)
	}
}
