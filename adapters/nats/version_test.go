package nats_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/core/feed"
)

// olderServers dials connections whose servers claim the version 2.11.8, until they are upgraded.
type olderServers struct {
	client.CustomDialer
	upgraded atomic.Bool
	last     atomic.Pointer[olderConn]
}

func (s *olderServers) Dial(network, address string) (net.Conn, error) {
	conn, err := s.CustomDialer.Dial(network, address)
	if err != nil || s.upgraded.Load() {
		return conn, err
	}
	s.last.Store(&olderConn{conn})
	return s.last.Load(), nil
}

type olderConn struct{ net.Conn }

func (c *olderConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	field := fmt.Appendf(nil, `"version":%q`, server.VERSION)
	copy(p, bytes.Replace(p[:n], field, fmt.Appendf(nil, "%-*s", len(field), `"version":"2.11.8"`), 1))
	return n, err
}

func TestPublisherRefusesAServerThatSkipsGapsAndStillAnswersRequests(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w, conn := openWriter(t, node), connect(t, ns.ClientURL())
		w.create("/app", "1")
		servers := &olderServers{CustomDialer: testhook.Dialer}
		testhook.Dialer = servers
		a := start(t, node, grants, map[string]any{"url": ns.ClientURL()})
		defer a.stop()
		time.Sleep(time.Minute)
		if _, err := a.Ready(); err == nil || !strings.HasPrefix(err.Error(), "nats-server 2.11.8 can hide a gap") {
			t.Errorf("the adapter says: %v", err)
		}
		if _, err := jetStream(t, conn).Stream(t.Context(), "GROVE"); !errors.Is(err, jetstream.ErrStreamNotFound) {
			t.Errorf("the server has a stream: %v", err)
		}
		c := keepCopy(t, conn, "/app")
		c.shows("/app=1")
		w.create("/app/a", "2")
		c.shows("/app=1 /app/a=2")

		servers.upgraded.Store(true)
		_ = servers.last.Load().Close() // a failure leaves the stream empty
		stream(t, ns.ClientURL(), 2)
	})
}
