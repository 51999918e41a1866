package zookeeper_test

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/binary"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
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

// TestLimits: the connection over a limit is closed without an answer; once another has gone there is room again.
func TestLimits(t *testing.T) {
	for what, cfg := range map[string]zookeeper.Config{
		"in all":           {MaxConnections: 2},
		"from one address": {MaxPerAddress: 2},
		"the smaller":      {MaxConnections: 9, MaxPerAddress: 2},
	} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				var open, refused meter
				cfg.Metrics = zookeeper.Metrics{Connections: &open, Refused: &refused}
				address, _ := start(t, newFakeHost(), cfg)
				first, _ := connected(t, address), connected(t, address)
				dial(t, address).expectClosed()
				if refused.Load() != 1 || open.Load() != 2 {
					t.Errorf("%d refused, %d open", refused.Load(), open.Load())
				}
				first.ask(1, sdk.Op{Kind: sdk.OpCloseSession})
				first.expectAnswer(1, sdk.OK)
				first.expectClosed()
				for open.Load() == 2 { // it leaves after it has hung up
					runtime.Gosched()
				}
				connected(t, address)
			})
		})
	}
}

// TestMetricsOfTrouble: what ends a connection is counted by its kind.
func TestMetricsOfTrouble(t *testing.T) {
	// On real sockets: the server holds a mutex while it waits for the client, which stops virtual time.
	host := newFakeHost()
	var malformed, slow meter
	address, stop := start(t, host, zookeeper.Config{WriteTimeout: 100 * time.Millisecond,
		Metrics: zookeeper.Metrics{Malformed: &malformed, Slow: &slow}})
	long := dial(t, address)
	long.write([]byte{0xff, 0xff, 0xff, 0xff})
	long.expectClosed()
	short := connected(t, address)
	short.write([]byte{0, 0, 0, 1, 0})
	short.expectClosed()
	host.mu.Lock()
	host.nodes["/big"] = make([]byte, 1<<20)
	host.mu.Unlock()
	deaf := connected(t, address)
	var frames []byte
	for xid := range int32(64) {
		frames, _ = wire.AppendRequest(frames, xid, &sdk.Op{Kind: sdk.OpGetData, Path: "/big"})
	}
	deaf.write(frames)
	for tick, end := time.Tick(time.Millisecond), time.Now().Add(time.Minute); slow.Load() == 0 && time.Now().Before(end); {
		<-tick
	}
	stop()
	if malformed.Load() != 2 || slow.Load() != 1 {
		t.Errorf("%d malformed, %d slow", malformed.Load(), slow.Load())
	}
}

// TestLatency: what a request waited for its answer is told in seconds, once for the replies that go out together.
func TestLatency(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var latency observer
		address, stop := start(t, newFakeHost(), zookeeper.Config{Metrics: zookeeper.Metrics{Latency: &latency}})
		c := connected(t, address)
		began := time.Now()
		for xid := range int32(3) {
			c.ask(xid, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
			c.expectAnswer(xid, sdk.CodeNoNode)
		}
		most := time.Since(began).Seconds()
		stop()
		if len(latency.values) != 3 {
			t.Fatalf("told %d times", len(latency.values))
		}
		for _, took := range latency.values {
			if took < 0 || took > most {
				t.Errorf("told %v s, want up to %v", took, most)
			}
		}
	})
}

// observer keeps what it is told.
type observer struct {
	mu     sync.Mutex // guards values
	values []float64
}

func (o *observer) Observe(value float64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.values = append(o.values, value)
}

// TestRefusalNamesSetting: the warning about a refused connection or request has the key that an operator can change. A
// probe that only opens the port is not worth a warning.
func TestRefusalNamesSetting(t *testing.T) {
	ours, strange := newAuthority(t), newAuthority(t)
	server := &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ours.pool(),
		Certificates: []tls.Certificate{ours.issue(2, pkix.Name{CommonName: "server"})}}
	shows := func(shown *tls.Certificate) func(*testing.T, string) {
		return func(t *testing.T, address string) {
			c, _ := dialTLS(t, address, &tls.Config{RootCAs: ours.pool(), // the certificate is shown whether the server takes it or not
				GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return shown, nil }})
			if _, err := c.frames.Next(); err == nil {
				t.Error("served")
			}
		}
	}
	stranger := strange.issue(3, pkix.Name{CommonName: "client"})
	second := func(t *testing.T, address string) {
		connected(t, address)
		dial(t, address).expectClosed()
	}
	for _, test := range []struct {
		setting string // "": no warning
		cfg     zookeeper.Config
		client  func(t *testing.T, address string)
	}{
		{"zookeeper.max_connections", zookeeper.Config{MaxConnections: 1, MaxPerAddress: 9}, second},
		{"zookeeper.max_per_address", zookeeper.Config{MaxConnections: 9, MaxPerAddress: 1}, second},
		{"zookeeper.require", zookeeper.Config{Require: []string{"digest"}}, func(t *testing.T, address string) {
			c := connected(t, address)
			c.ask(1, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
			c.expectAnswer(1, sdk.CodeAuthRequired)
		}},
		{"zookeeper.max_frame", zookeeper.Config{FrameLimit: 1024}, func(t *testing.T, address string) {
			c := connected(t, address)
			c.ask(1, sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 1500)})
			c.expectAnswer(1, sdk.CodeBadArguments)
		}},
		{"zookeeper.max_frame", zookeeper.Config{FrameLimit: 1024, CutOversized: true}, func(t *testing.T, address string) {
			c := connected(t, address)
			c.ask(1, sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 1500)})
			c.expectClosed()
		}},
		{"tls.client_auth", zookeeper.Config{TLS: server}, shows(new(tls.Certificate))},
		{"tls.client_ca", zookeeper.Config{TLS: server}, shows(&stranger)},
		{"", zookeeper.Config{TLS: server}, func(t *testing.T, address string) { dial(t, address).socket.Close() }},
	} {
		t.Run(test.setting, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				lines := &lineCounter{}
				test.cfg.Logger = slog.New(slog.NewTextHandler(lines, nil))
				address, stop := start(t, newFakeHost(), test.cfg)
				test.client(t, address)
				stop()
				text := lines.String()
				if test.setting == "" && text != "" || !strings.HasSuffix(text, " setting="+test.setting+"\n") && test.setting != "" {
					t.Errorf("want one line with setting=%s, got\n%s", test.setting, text)
				}
			})
		})
	}
}

// TestHalfOpen: connections that never shake hands hold little, do not keep others out, and are closed in time.
func TestHalfOpen(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var connections meter
		address := serving(t, core.Config{}, zookeeper.Config{Metrics: zookeeper.Metrics{Connections: &connections}})
		before := heap()
		const half = 400
		halfOpen := func(address string) (clients []*client) {
			for i := range half {
				c := dial(t, address)
				c.write([]byte{0, 0, 0x1f, 0xff}[:i%5]) // of a frame of 8 KiB, which would be the longest
				clients = append(clients, c)
			}
			return clients
		}
		halfOpen(address)
		connected(t, address).create("/a", sdk.ModePersistent)
		for connections.Load() != half+1 {
			runtime.Gosched()
		}
		if got := heap(); got > before+half*(64<<10) {
			t.Errorf("%d KiB for each", (got-before)/half>>10)
		}
		// The timeout is short only at a second server: the first connections could be closed before the last ones are counted.
		address = serving(t, core.Config{}, zookeeper.Config{HandshakeTimeout: 2 * time.Second})
		other := connected(t, address)
		other.create("/a", sdk.ModePersistent)
		for _, c := range halfOpen(address) {
			c.expectClosed()
		}
		other.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
	})
}

// TestHugeMulti: one of as many operations as fit into a request is done, or refused, and others go on meanwhile.
func TestHugeMulti(t *testing.T) {
	for name, ops := range map[string][]sdk.Op{
		"checks":         repeat(50_000, sdk.Op{Kind: sdk.OpCheck, Path: "/", Version: sdk.AnyVersion}),
		"over the limit": repeat(100_000, sdk.Op{Kind: sdk.OpCheck, Path: "/", Version: sdk.AnyVersion}),
		"creates":        repeat(15_000, sdk.Op{Kind: sdk.OpCreate, Path: "/n-", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()}),
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				address := serving(t, core.Config{}, zookeeper.Config{})
				c, other := connected(t, address), connected(t, address)
				c.ask(1, sdk.Op{Kind: sdk.OpMulti, Ops: ops})
				other.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/"})
				reply, _ := c.reply(1, sdk.OpMulti)
				switch {
				case name == "over the limit" && reply.Code != sdk.CodeBadArguments:
					t.Errorf("answered %v", reply.Code)
				case name != "over the limit" && (reply.Code != sdk.OK || len(reply.Result.Multi) != len(ops) || reply.Result.Multi[0].Kind == sdk.OpError):
					t.Errorf("answered %v with %d results", reply.Code, len(reply.Result.Multi))
				}
			})
		})
	}
}

func repeat(n int, op sdk.Op) []sdk.Op {
	ops := make([]sdk.Op, n)
	for i := range ops {
		ops[i] = op
	}
	return ops
}

// TestDeafWatcher: events pile up for one who watches and does not read, within bounds; the writer is not held up.
func TestDeafWatcher(t *testing.T) {
	// On real sockets: the server holds a mutex while it waits for the client, which stops virtual time.
	var slow meter
	address := serving(t, core.Config{}, zookeeper.Config{WriteTimeout: 200 * time.Millisecond, Metrics: zookeeper.Metrics{Slow: &slow}})
	deaf, writer := connected(t, address), connected(t, address)
	deaf.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
	path := "/" + strings.Repeat("long", 5_000)
	writer.create(path, sdk.ModePersistent)
	before := heap()
	var frames []byte
	const batch = 50
	for range batch {
		frames, _ = wire.AppendRequest(frames, 1, &sdk.Op{Kind: sdk.OpSetData, Path: path, Version: sdk.AnyVersion})
	}
	for end := time.Now().Add(patience); slow.Load() == 0; {
		writer.write(frames)
		for range batch {
			writer.expectAnswer(1, sdk.OK)
		}
		if time.Now().After(end) {
			t.Fatal("it is never cut off")
		}
	}
	if got := heap(); got > before+(256<<20) {
		t.Errorf("%d MiB more", (got-before)>>20)
	}
}

// TestOneLineASecond: however many bad frames come from an address, the log stays readable.
func TestOneLineASecond(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		lines := &lineCounter{}
		began := time.Now()
		address := serving(t, core.Config{}, zookeeper.Config{Users: bob, Logger: slog.New(slog.NewTextHandler(lines, nil))})
		for i := range 50 {
			c := connected(t, address)
			if i%2 == 0 {
				c.write([]byte{0xff, 0, 0, 0})
			} else {
				c.ask(1, sdk.Op{Kind: sdk.OpSASL, Data: []byte("x")})
				c.expectAnswer(1, sdk.CodeAuthFailed)
			}
			c.expectClosed()
		}
		synctest.Wait() // the server may log after it has closed a connection
		most := int(time.Since(began)/time.Second) + 1
		if text := lines.String(); strings.Count(text, "\n") > most || !strings.Contains(text, "127.0.0.1") {
			t.Errorf("want at most %d lines, got\n%s", most, text)
		}
	})
}

// lineCounter keeps what is logged.
type lineCounter struct {
	mu sync.Mutex // guards b
	b  strings.Builder
}

func (l *lineCounter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lineCounter) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// TestLargestFrame: the largest limit there is leaves room for a node that fills it.
func TestLargestFrame(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := connected(t, serving(t, core.Config{}, zookeeper.Config{FrameLimit: 8 << 20}))
		data := make([]byte, 8<<20-100)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: data, ACL: sdk.OpenACL()})
		if got := c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: "/a"}).Result.Data; len(got) != len(data) {
			t.Errorf("%d bytes come back", len(got))
		}
		c.must(sdk.CodeBadArguments, sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: append(data, make([]byte, 100)...), Version: sdk.AnyVersion})
	})
}

// frameStart returns the length and the header of a request.
func frameStart(length int, kind sdk.OpKind) []byte {
	start := binary.BigEndian.AppendUint32(nil, uint32(length))
	return binary.BigEndian.AppendUint32(append(start, 0xff, 0xff, 0xff, 0xf8), uint32(kind))
}

// patientCore keeps silent sessions for longer than a test runs.
var patientCore = core.Config{MinTimeout: 5 * time.Minute, MaxTimeout: 5 * time.Minute}

// patientClient connects a client that leaves a busy machine time for megabytes of requests.
func patientClient(t *testing.T, address string) *client {
	c := connected(t, address)
	if err := c.socket.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	return c
}

// A client sets 9,000 watches again in one request of 1.4 or 3.6 MB, more often than the port reads such requests at a time.
// The first watch and the last one fire.
func TestLongSetWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for cut, lengths := range map[bool][]int{false: {150, 400, 400, 400, 400, 400}, true: {150}} {
			address := serving(t, patientCore, zookeeper.Config{CutOversized: cut})
			writer := patientClient(t, address)
			for round, length := range lengths {
				paths := make([]string, 9000)
				for i := range paths {
					paths[i] = fmt.Sprintf("/%d-%d-%s", round, i, strings.Repeat("x", length))
				}
				op := sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{Exist: paths}}
				if round%2 == 1 {
					op = sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{Exist: paths[:4000], Recursive: paths[4000:]}}
				}
				c := patientClient(t, address)
				if reply, _ := c.do(wire.XidSetWatches, op); reply.Code != sdk.OK {
					t.Fatalf("round %d: %v", round, reply.Code)
				}
				want := []string{writer.create(paths[0], sdk.ModePersistent), writer.create(paths[8999], sdk.ModePersistent)}
				if got := c.events(); !slices.EqualFunc(got, want, func(e sdk.Event, path string) bool { return e.Path == path }) {
					t.Errorf("round %d: %d events", round, len(got))
				}
			}
		}
	})
}

// The server closes the connection after the header of these requests, and does not wait for the rest.
func TestOnlySetWatchesMayBeLong(t *testing.T) {
	for name, test := range map[string]struct {
		require []string
		start   []byte
	}{
		"another request":  {nil, frameStart(3<<20, sdk.OpSetData)},
		"beyond the limit": {nil, frameStart(16<<20+1, sdk.OpSetWatches)},
		"before the login": {[]string{"sasl"}, frameStart(3<<20, sdk.OpSetWatches)},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				address := serving(t, patientCore, zookeeper.Config{Require: test.require})
				c := connected(t, address)
				c.write(test.start)
				c.expectClosed()
			})
		})
	}
}

// Short paths take many times their length in memory, so a long request has a limit for their number too.
func TestLongSetWatchesLimitsItsPaths(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := patientClient(t, serving(t, patientCore, zookeeper.Config{}))
		half := slices.Repeat([]string{"/a"}, 1<<17)
		if reply, _ := c.do(wire.XidSetWatches, sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{Exist: half, Persistent: half}}); reply.Code != sdk.OK {
			t.Fatal(reply.Code)
		}
		c.ask(wire.XidSetWatches, sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{Exist: half, Persistent: half, Recursive: half[:1]}})
		c.expectAnswer(wire.XidSetWatches, sdk.CodeBadArguments)
		c.expectClosed()
	})
}

// Clients that die in the middle of a long request free their places.
func TestUnfinishedLongSetWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, patientCore, zookeeper.Config{})
		for range 8 {
			c := connected(t, address)
			c.write(frameStart(3<<20, sdk.OpSetWatches))
			c.socket.Close()
		}
		long := &sdk.Watches{Exist: slices.Repeat([]string{"/" + strings.Repeat("x", 1000)}, 3000)}
		if reply, _ := patientClient(t, address).do(wire.XidSetWatches, sdk.Op{Kind: sdk.OpSetWatches, Watches: long}); reply.Code != sdk.OK {
			t.Error(reply.Code)
		}
	})
}
