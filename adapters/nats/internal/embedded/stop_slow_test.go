//go:build slow

package embedded

import (
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/goleak"
)

// A server stops while it creates its replicas of streams that a client of another server has asked for.
func TestStopWaitsForReplicasThatAreBeingCreated(t *testing.T) {
	const streams = 3
	running := goleak.IgnoreCurrent()
	var servers []*Server
	silent, err := net.Listen("tcp", "127.0.0.1:0") // JetStream needs a route, also at the first server
	noError(t, err)
	defer silent.Close()
	routes := []*url.URL{{Scheme: "nats-route", Host: silent.Addr().String()}}
	for i := range 2 {
		config := Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove"}
		s, err := Start(config, slog.New(slog.DiscardHandler), func(o *server.Options) error {
			o.ServerName, o.Routes = fmt.Sprint("n", i), routes
			o.Cluster = server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: -1, PoolSize: -1}
			return nil
		})
		noError(t, err)
		servers, routes = append(servers, s), []*url.URL{{Scheme: "nats-route", Host: s.NATS.ClusterAddr().String()}}
	}
	await := func(what string, holds func() bool) {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(5 * time.Minute); !holds(); <-tick.C {
			if time.Now().After(end) {
				t.Fatal("waited too long until ", what)
			}
		}
	}
	await("a server leads both", func() bool {
		slices.Reverse(servers)
		return len(servers[0].NATS.JetStreamClusterPeers()) == 2
	})
	leader, follower := servers[0], servers[1]
	conn, err := leader.ConnectAsPublisher()
	noError(t, err)
	for i := range streams {
		config := fmt.Appendf(nil, `{"name": "S%d", "num_replicas": 2}`, i)
		noError(t, conn.PublishRequest(fmt.Sprint("$JS.API.STREAM.CREATE.S", i), conn.NewInbox(), config))
	}
	await("the follower creates replicas", func() bool { return len(follower.RaftGroups(server.DEFAULT_GLOBAL_ACCOUNT)) > 0 })
	follower.Stop()
	conn.Close()
	leader.Stop()
	goleak.VerifyNone(t, running)
}
