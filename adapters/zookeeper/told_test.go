//go:build linux

package zookeeper_test

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// halfCloser is a connection that can end one direction.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// watching is a client with a recursive watch on /app, which remembers the zxid of its last reply as Java clients do.
func watching(t *testing.T, address string) (c *client, seen int64) {
	t.Helper()
	c = connected(t, address)
	c.create("/app", sdk.ModePersistent)
	return c, c.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchRecursive, Path: "/app"}).Zxid
}

// watchAgain sets the watch on /app again after a reconnect, and returns the paths of the events that come before the reply.
func (c *client) watchAgain(seen int64) (told []string) {
	c.t.Helper()
	_, events := c.do(-8, sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{RelativeZxid: seen, Recursive: []string{"/app"}}})
	return paths(events)
}

func paths(events []sdk.Event) (list []string) {
	for _, e := range events {
		list = append(list, e.Path)
	}
	return list
}

// hear reads one event.
func (c *client) hear() string {
	c.t.Helper()
	h, body := c.answer()
	event, err := wire.DecodeEvent(h, body)
	if err != nil || h.Xid != wire.XidEvent {
		c.t.Fatalf("got %+v, %v", h, err)
	}
	return event.Path
}

// TestEventsComeOnce: a client whose connections break again and again is told of each change once, although it always names
// the same zxid.
func TestEventsComeOnce(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c, seen := watching(t, address)
		writer := connected(t, address)
		for _, name := range []string{"/app/a", "/app/b", "/app/c"} {
			writer.create(name, sdk.ModePersistent)
			if got := c.hear(); got != name {
				t.Fatalf("told of %s, want %s", got, name)
			}
			c.socket.Close()
			c = resumed(t, address, &c.session, seen)
			if got := c.watchAgain(seen); len(got) > 0 {
				t.Errorf("told again of %v", got)
			}
			c.socket.Close()
			writer.create(name+"/away", sdk.ModePersistent)
			c = resumed(t, address, &c.session, seen)
			if got, want := c.watchAgain(seen), []string{name + "/away"}; !slices.Equal(got, want) {
				t.Errorf("told of %v, and missed %v", got, want)
			}
		}
	})
}

// TestUnreadEventsComeAgain: the client's kernel has acknowledged the events, and the client has not read them.
func TestUnreadEventsComeAgain(t *testing.T) {
	for what, leave := range map[string]func(halfCloser){
		"closed":                 func(socket halfCloser) { socket.Close() },
		"shut down, then closed": func(socket halfCloser) { _, _ = socket.CloseWrite(), socket.Close() },
		"left open":              func(halfCloser) {},
		"left open with a ping behind": func(socket halfCloser) {
			ping, _ := wire.AppendRequest(nil, wire.XidPing, &sdk.Op{Kind: sdk.OpPing})
			_, _ = socket.Write(ping)
		},
	} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				address := serving(t, core.Config{}, zookeeper.Config{})
				c, seen := watching(t, address)
				writer := connected(t, address)
				want := []string{"/app/a", "/app/b"}
				for _, path := range want {
					writer.create(path, sdk.ModePersistent)
				}
				leave(c.socket.(halfCloser))
				if got := resumed(t, address, &c.session, seen).watchAgain(seen); !slices.Equal(got, want) {
					t.Errorf("told of %v, and read nothing of %v", got, want)
				}
			})
		})
	}
}

// TestSilentClient: a client that sends no pings may have been stopped and have lost what a proxy has read for it.
func TestSilentClient(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		const timeout = 2 * shortSession
		address := serving(t, core.Config{MinTimeout: timeout, MaxTimeout: timeout}, zookeeper.Config{})
		c, seen := watching(t, address)
		last := time.Now()
		connected(t, address).create("/app/a", sdk.ModePersistent)
		c.hear()
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for time.Since(last) < timeout/3 {
			<-tick.C
		}
		c.socket.Close()
		if got := resumed(t, address, &c.session, seen).watchAgain(seen); len(got) != 1 {
			t.Errorf("told of %v", got)
		}
	})
}

// TestServerClosesFirst: a server that stops learns what its clients have read, and so does not tell it again afterwards. It
// does not wait for a client that does not read.
func TestServerClosesFirst(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := open(t, core.Config{})
		address, stop := serve(t, node, zookeeper.Config{})
		c, seen := watching(t, address)
		deaf := connected(t, address)
		deaf.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchRecursive, Path: "/app"})
		writer := connected(t, address)
		writer.create("/app/a", sdk.ModePersistent)
		writer.socket.Close()
		c.hear()
		var closing sync.WaitGroup
		closing.Go(func() {
			_, err := c.frames.Next()
			c.isEnd(err)
			c.socket.Close()
		})
		stop()
		closing.Wait()
		address, _ = serve(t, node, zookeeper.Config{})
		if got := resumed(t, address, &c.session, seen).watchAgain(seen); len(got) > 0 {
			t.Errorf("told again of %v", got)
		}
		if got := resumed(t, address, &deaf.session, seen).watchAgain(seen); len(got) != 1 {
			t.Errorf("a client that had read nothing is told of %v", got)
		}
	})
}

// TestPingsProveReading: a connection that is left open gives no proof, but its client would have given it up long ago if it
// had not read the events.
func TestPingsProveReading(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		const timeout = shortSession
		address := serving(t, core.Config{MinTimeout: timeout, MaxTimeout: timeout}, zookeeper.Config{})
		c, seen := watching(t, address)
		writer := connected(t, address)
		writer.create("/app/a", sdk.ModePersistent)
		c.hear()
		tick := time.NewTicker(timeout / 10)
		defer tick.Stop()
		for began := time.Now(); time.Since(began) < 2*timeout; <-tick.C {
			c.events()
			writer.events()
		}
		writer.create("/app/b", sdk.ModePersistent)
		c.hear()
		c = resumed(t, address, &c.session, seen)
		if got, want := c.watchAgain(seen), []string{"/app/b"}; !slices.Equal(got, want) {
			t.Errorf("told again of %v, want %v", got, want)
		}
	})
}

// TestNoEventIsLost: while another client writes, the connections of a client break in all ways, with events unread and on
// their way. In the end it has heard of every change.
func TestNoEventIsLost(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c, seen := watching(t, address)
		writer := connected(t, address)
		if err := writer.socket.SetDeadline(time.Now().Add(10 * patience)); err != nil {
			t.Fatal(err)
		}
		stop := make(chan struct{})
		var writing sync.WaitGroup
		var written []int64
		writing.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(10 * time.Millisecond):
					for range 3 {
						written = append(written, writer.must(sdk.OK, sdk.Op{Kind: sdk.OpSetData, Path: "/app", Version: sdk.AnyVersion}).Zxid)
					}
				}
			}
		})
		heard := make(map[int64]int)
		random := rand.New(rand.NewPCG(1, 1))
		for range 50 {
			for more := random.IntN(20); more > 0 || c.frames.Buffered(); more-- { // clients handle all that they have read
				h, _ := c.answer()
				heard[h.Zxid]++
			}
			switch socket := c.socket.(halfCloser); random.IntN(4) {
			case 0:
				_ = socket.CloseWrite()
				fallthrough
			case 1, 2:
				socket.Close()
			}
			c = resumed(t, address, &c.session, seen)
			_, events := c.do(-8, sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{RelativeZxid: seen, Recursive: []string{"/app"}}})
			for _, e := range events {
				heard[e.Zxid]++
			}
		}
		close(stop)
		writing.Wait()
		for _, e := range c.events() {
			heard[e.Zxid]++
		}
		total := 0
		for _, zxid := range written {
			total += heard[zxid]
			if heard[zxid] == 0 {
				t.Errorf("the client has not heard of %d", zxid)
			}
		}
		t.Logf("%d changes, %d events", len(written), total)
	})
}

// TestWatchesSetInParts: what a client has read of some watches says nothing about the others, which it had not set yet when
// its second connection broke.
func TestWatchesSetInParts(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c, seen := watching(t, address)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchPersistent, Path: "/other"})
		c.socket.Close()
		writer := connected(t, address)
		writer.create("/other", sdk.ModePersistent)
		writer.create("/app/a", sdk.ModePersistent)
		c = resumed(t, address, &c.session, seen)
		if got := c.watchAgain(seen); len(got) != 1 {
			t.Errorf("told of %v", got)
		}
		c.socket.Close()
		_, events := resumed(t, address, &c.session, seen).do(-8, sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{
			RelativeZxid: seen, Persistent: []string{"/other"}, Recursive: []string{"/app"},
		}})
		if got, want := paths(events), []string{"/other"}; !slices.Equal(got, want) {
			t.Errorf("told of %v, want %v", got, want)
		}
	})
}

// TestEventsComeOnceOverTLS: the end of the connection below TLS tells the same.
func TestEventsComeOnceOverTLS(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ca := newAuthority(t)
		address := serving(t, core.Config{}, zookeeper.Config{TLS: &tls.Config{Certificates: []tls.Certificate{ca.issue(2, pkix.Name{})}}})
		trust := &tls.Config{RootCAs: ca.pool(), ServerName: "localhost"}
		c, _ := dialTLS(t, address, trust)
		c.greet()
		c.create("/app", sdk.ModePersistent)
		seen := c.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchRecursive, Path: "/app"}).Zxid
		writer, _ := dialTLS(t, address, trust)
		writer.greet()
		writer.create("/app/a", sdk.ModePersistent)
		c.hear()
		c.socket.Close()
		synctest.Wait() // if the server ended TLS before it has read the end, its last record would cause a reset
		again, _ := dialTLS(t, address, trust)
		again.shake(&wire.ConnectRequest{SessionID: c.session.SessionID, Password: c.session.Password[:], TimeoutMillis: 10000})
		if got := again.watchAgain(seen); len(got) > 0 {
			t.Errorf("told again of %v", got)
		}
	})
}
