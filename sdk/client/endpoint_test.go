package client

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// dialerOfName returns a dialer whose only server is a name with these addresses. It has used the first address.
func dialerOfName(addresses ...string) *dialer {
	d := newDialer(Config{Servers: []string{"grove:2181"}, Timeout: time.Hour}, newMemory())
	d.memory.confirm(time.Now(), 12*time.Second)
	d.last = endpoint{"grove:2181", net.JoinHostPort(addresses[0], "2181")}
	d.lookup = func(context.Context, string, string) (ips []netip.Addr, _ error) {
		for _, address := range addresses {
			ips = append(ips, netip.MustParseAddr(address))
		}
		return ips, nil
	}
	return d
}

func TestAddressesOfANameShareTheGrantedTimeout(t *testing.T) {
	var want []attempt
	for _, address := range []string{"127.0.0.2:2181", "127.0.0.1:2181", "[::1]:2181"} {
		want = append(want, attempt{endpoint{"grove:2181", address}, 4 * time.Second})
	}
	if got := slices.Collect(dialerOfName("127.0.0.1", "::1", "127.0.0.2").attempts(t.Context())); !slices.Equal(got, want) {
		t.Errorf("attempts %v, want %v", got, want)
	}
	if got := slices.Collect(dialerOfName("127.0.0.1", "::1").attempts(t.Context())); len(got) != 1 || got[0].address != "grove:2181" {
		t.Errorf("attempts for one machine with both IP versions: %v", got)
	}
}

// Of three members behind one name, the first is silent and the second has no quorum.
func TestFailoverFindsTheHealthyAddressOfAName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := dialerOfName("127.0.0.1", "127.0.0.2", "127.0.0.3")
		d.open = func(_ context.Context, _, address string) (net.Conn, error) {
			if mode := map[string]string{"127.0.0.2:2181": "read-only", "127.0.0.3:2181": "follower"}[address]; mode != "" {
				return reportMode(mode), nil
			}
			near, _ := net.Pipe()
			return near, nil
		}
		near, _ := net.Pipe()
		f := &failover{dialer: d, conn: newConn(near, nil, 10*time.Second), current: d.last, next: make(chan []attempt, 1)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		f.compareServers(ctx)
		if next := f.firstAttempts(); len(next) != 1 || next[0].endpoint != (endpoint{"grove:2181", "127.0.0.3:2181"}) {
			t.Errorf("the next attempts are %v", next)
		}
	})
}
