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
)

// startPair starts a cluster of two servers, which the caller must stop.
func startPair(t *testing.T) (leader, follower *Server) {
	var servers []*Server
	silent, err := net.Listen("tcp", "127.0.0.1:0") // JetStream needs a route, also at the first server
	noError(t, err)
	t.Cleanup(func() { _ = silent.Close() })
	peer := silent.Addr()
	for i := range 2 {
		s := startInCluster(t, fmt.Sprint("n", i), t.TempDir(), peer)
		servers, peer = append(servers, s), s.NATS.ClusterAddr()
	}
	await(t, "a server leads both", func() bool {
		slices.Reverse(servers)
		return len(servers[0].NATS.JetStreamClusterPeers()) == 2
	})
	return servers[0], servers[1]
}

// startInCluster starts a server with a route to peer.
func startInCluster(t *testing.T, name, dir string, peer net.Addr) *Server {
	config := Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, Subject: "grove"}
	s, err := Start(config, slog.New(slog.DiscardHandler), func(o *server.Options) error {
		o.ServerName, o.Routes = name, []*url.URL{{Scheme: "nats-route", Host: peer.String()}}
		o.Cluster = server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: -1, PoolSize: -1}
		return nil
	})
	noError(t, err)
	return s
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(5 * time.Minute); !holds(); <-tick.C {
		if time.Now().After(end) {
			t.Fatal("waited too long until ", what)
		}
	}
}
