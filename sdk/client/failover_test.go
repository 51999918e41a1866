package client

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// reportMode returns a connection to a server that answers a health check with a mode.
func reportMode(mode string) net.Conn {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		_, _ = far.Read(make([]byte, 4))
		_, _ = io.WriteString(far, "Zxid: 0x1\nMode: "+mode+"\n")
	}()
	return near
}

// Two writes take long on healthy servers. Both get their replies, at the cost of few health checks.
func TestSlowWritesKeepTheirConnection(t *testing.T) {
	for name, story := range map[string]struct {
		servers []string
		mode    string
		holds   bool
		delay   time.Duration
		checks  int32
	}{
		"no lock":       {[]string{"a:1", "b:1"}, "follower", false, 3 * time.Second, 0},
		"slow":          {[]string{"a:1", "b:1"}, "follower", true, 3 * time.Second, 1},
		"very slow":     {[]string{"a:1", "b:1"}, "follower", true, 6 * time.Second, 2},
		"single server": {[]string{"a:1"}, "standalone", true, 6 * time.Second, 2},
		"load balancer": {[]string{"a:1"}, "follower", true, 4 * time.Second, 0},
	} {
		simtest.Run(t, func(t *testing.T) {
			s := newServer(t)
			var dials atomic.Int32
			config := Config{Servers: story.servers, Dial: func(context.Context, string, string) (net.Conn, error) {
				if dials.Add(1) > 1 {
					return reportMode(story.mode), nil
				}
				return simtest.Dial(t, s.addr()), nil
			}}
			opened := later(func() (*Client, error) { return Dial(t.Context(), config) })
			p, _ := s.accept()
			p.welcome(10 * time.Second)
			c, _ := opened()
			defer c.Close()
			if story.holds {
				c.AliveUntil()
			}
			for xid := range int32(2) {
				deleted := later(func() (any, error) { return nil, c.Delete(t.Context(), "/a", -1) })
				<-time.After(story.delay)
				p.reply(xid+1, sdk.Message{Kind: sdk.OpDelete})
				if _, err := deleted(); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
			}
			if checks := dials.Load() - 1; checks != story.checks {
				t.Errorf("%s: %d health checks, want %d", name, checks, story.checks)
			}
		})
	}
}
