//go:build slow

package failover

import (
	"context"
	"errors"
	"net"
	"net/url"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// The test of the handover does not show this, because a lame duck that has shut down leads nothing either.
func TestLameDuckObservesItsGroupsAndServesItsClients(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer silent.Close()
	config := embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "s"}
	s, err := embedded.Start(config, quiet, func(o *server.Options) error {
		o.Cluster = server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: server.RANDOM_PORT}
		o.Routes = []*url.URL{{Scheme: "nats-route", Host: silent.Addr().String()}}
		return nil
	})
	must(t, err)
	defer s.Stop()
	conn, err := s.ConnectAsPublisher(nats.Timeout(hangTimeout), nats.NoReconnect())
	must(t, err)
	defer conn.Close()
	observes := func() bool { meta, _ := s.Meta(); return meta.Observer }
	if observes() {
		t.Fatal("the server is an observer from its start")
	}
	go s.NATS.LameDuckShutdown() // ends when the server stops
	until(t, func(context.Context) error {
		if !observes() {
			return errors.New("the lame duck is no observer")
		}
		return conn.Flush()
	})
}
