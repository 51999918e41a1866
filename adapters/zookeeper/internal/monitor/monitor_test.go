package monitor

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
)

func TestDecimal(t *testing.T) {
	for v, want := range map[float64]string{0: "0.0", 1.25: "1.25", 10: "10.0", 0.33333: "0.3333"} {
		if got := formatDecimal(v); got != want {
			t.Errorf("%v is %s, want %s", v, got, want)
		}
	}
}

// fixedPort is a Port whose connections never change.
type fixedPort []*stats.Conn

func (fixedPort) Listening() (string, time.Time) { return "127.0.0.1:2181", time.Now() }
func (p fixedPort) Connections() []*stats.Conn   { return p }

// servingHost says that it serves, and can do nothing else.
type servingHost struct{ sdk.UnimplementedHost }

func (servingHost) Status(context.Context) (sdk.Status, error) { return sdk.Status{Serving: true}, nil }

// monitorWith returns a Monitor for a port that has refused one connection, and that has one open and one closed connection
// with so many unanswered requests each.
func monitorWith(requests int) *Monitor {
	open, closed := stats.NewConn(&net.TCPAddr{Port: 1}), stats.NewConn(&net.TCPAddr{Port: 2})
	open.CountRequests(requests, 0)
	closed.CountRequests(requests, 0)
	counters := new(stats.Port)
	counters.AddClosed(closed)
	counters.Refused.Add(1)
	return New(Config{Words: NewWhitelist(WhitelistConfig{Words: []string{"*"}}), Timeout: time.Minute}, fixedPort{open}, counters)
}

func TestAdminAddsUpBothPortsAndAWordResetsOne(t *testing.T) {
	admin := Admin{Plain: monitorWith(1), Secure: monitorWith(10)}
	expect := func(received float64) {
		t.Helper()
		got := admin.Numbers(t.Context(), servingHost{})
		if got["packets_received"] != received || got["outstanding_requests"] != 11 || got["connection_rejected"] != 2 || got["num_alive_connections"] != 2 {
			t.Errorf("want %v packets: %v", received, got)
		}
	}
	expect(22)
	if text := admin.Secure.Answer(t.Context(), servingHost{}, "srvr", nil); !strings.Contains(text, "Received: 20\n") {
		t.Errorf("srvr on one port: %q", text)
	}
	admin.Secure.Answer(t.Context(), servingHost{}, "srst", nil)
	expect(2)
}
