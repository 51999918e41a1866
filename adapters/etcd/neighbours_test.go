package etcd_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const clientMemory = 8 << 20

var smallBudget = map[string]any{"max_client_memory": clientMemory}

// neighbour is another client of a frontend. Its connection can stop reading or sending.
type neighbour struct {
	*frontend
	net.Conn

	mu     sync.Mutex // guards the fields below
	deaf   bool
	rate   int // bytes that it reads in a second; 0: no limit
	toSend int // bytes until it stalls; negative: no limit
	closed chan struct{}
}

func (f *frontend) neighbour() *neighbour {
	n := &neighbour{toSend: -1, closed: make(chan struct{}), Conn: simtest.Dial(f.t, strings.TrimPrefix(f.url, "http://"))}
	dial := func(context.Context, string) (net.Conn, error) { return n, nil }
	conn := must(grpc.NewClient("passthrough:///etcd", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial),
		grpc.WithStaticStreamWindowSize(64<<10), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30))))
	f.t.Cleanup(func() { close(n.closed); _ = conn.Close() })
	n.frontend = &frontend{t: f.t, conn: conn, KVClient: pb.NewKVClient(conn), LeaseClient: pb.NewLeaseClient(conn)}
	must(n.Range(f.t.Context(), &pb.RangeRequest{Key: []byte("connect")}))
	return n
}

func (n *neighbour) stall(deaf bool, toSend int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.deaf, n.toSend = deaf, toSend
}

func (n *neighbour) Read(p []byte) (int, error) {
	n.mu.Lock()
	deaf, rate := n.deaf, n.rate
	if n.mu.Unlock(); deaf {
		<-n.closed
	}
	read, err := n.Conn.Read(p)
	if rate > 0 {
		time.Sleep(time.Duration(read) * time.Second / time.Duration(rate))
	}
	return read, err
}

func (n *neighbour) Write(p []byte) (int, error) {
	n.mu.Lock()
	stalls := n.toSend >= 0 && n.toSend < len(p)
	if !stalls {
		n.toSend -= len(p)
	}
	if n.mu.Unlock(); stalls {
		<-n.closed
	}
	return n.Conn.Write(p)
}

// metric returns the sum of a metric, over all labels or only for one value.
func (f *frontend) metric(name, label string) (sum int) {
	for _, m := range f.Metrics() {
		if m.Name == name && (label == "" || m.Labels["use"] == label || m.Labels["result"] == label) {
			sum += int(m.Value)
		}
	}
	return sum
}

// settle lets a few seconds pass, and checks that the budget has held meanwhile. One request or reply may exceed it.
func (f *frontend) settle() {
	f.t.Helper()
	for range 50 {
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		if large := f.metric("etcd_client_bytes", "") - f.metric("etcd_client_bytes", "state"); large > clientMemory+4<<20 {
			f.t.Fatalf("the clients hold %d bytes", large)
		}
	}
}

// checkServed checks that a large value can be written and read.
func (f *frontend) checkServed(key string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
	defer cancel()
	must(f.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: make([]byte, 1<<20)}))
	expect(f.t, "bytes read", len(must(f.Range(ctx, &pb.RangeRequest{Key: []byte(key)})).Kvs[0].Value), 1<<20)
	synctest.Wait()
	expect(f.t, "bytes in work", f.metric("etcd_client_bytes", "work"), 0)
}

func TestClientsThatStallAreDisconnectedAndNoOther(t *testing.T) {
	large := strings.Repeat("x", 1<<20)
	body := `{"key":"YQ==","value":"` + large[:300<<10]
	for name, stall := range map[string]func(ctx context.Context, f *frontend){
		"unread ranges": func(ctx context.Context, f *frontend) {
			n := f.neighbour()
			n.stall(true, -1)
			for range 20 {
				go n.Range(ctx, &pb.RangeRequest{Key: []byte("large")})
			}
		},
		"unread transactions": func(ctx context.Context, f *frontend) {
			n, read := f.neighbour(), &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("large")}}
			n.stall(true, -1)
			for range 20 {
				go n.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: read}}})
			}
		},
		"unread events": func(_ context.Context, f *frontend) { f.neighbour().watch(1) },
		"half a request": func(ctx context.Context, f *frontend) {
			n := f.neighbour()
			n.stall(false, 300<<10)
			go n.Put(ctx, &pb.PutRequest{Key: []byte("a"), Value: []byte(large)})
		},
		"half a request in JSON": func(_ context.Context, f *frontend) {
			conn := simtest.Dial(f.t, strings.TrimPrefix(f.url, "http://"))
			go fmt.Fprintf(conn, "POST /v3/kv/put HTTP/1.1\r\nHost: etcd\r\nContent-Length: 400000\r\n\r\n%s", body)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				f := serve(t, openNode(t), smallBudget)
				f.put("large", large, 0)
				for range 20 {
					stall(t.Context(), f)
				}
				f.settle()
				f.checkServed("other")
				if f.metric("etcd_limited_total", "disconnected") == 0 {
					t.Error("no client was disconnected")
				}
			})
		})
	}
}

func TestAClientThatReadsGetsMoreThanItsShareInTurn(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, openNode(t), smallBudget)
		n := f.neighbour()
		var calls sync.WaitGroup
		for i := range 8 {
			calls.Go(func() { n.put(fmt.Sprint(i), strings.Repeat("x", 1<<20), 0) })
		}
		calls.Wait()
		for range 4 {
			calls.Go(func() {
				expect(t, "keys", len(must(n.Range(t.Context(), &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys})).Kvs), 8)
			})
		}
		calls.Wait()
		read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys}}}
		_, err := n.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{read, read, read, read, read}})
		expect(t, "asking for all keys five times", status.Convert(err).Message(), "etcdserver: the reply would take 40 MiB, and the limit is 16 MiB")
		synctest.Wait()
		expect(t, "bytes beside the connections", f.metric("etcd_client_bytes", "")-f.metric("etcd_client_bytes", "state"), 0)
	})
}

func TestAClientThatReadsSteadilyGetsAReplyBeyondItsLimit(t *testing.T) {
	for _, rate := range []int{3 << 20, 100 << 10} {
		simtest.Run(t, func(t *testing.T) {
			f := serve(t, openNode(t), smallBudget)
			for i := range 5 {
				f.put(fmt.Sprint(i), strings.Repeat("x", 1<<20), 0)
			}
			n := f.neighbour()
			n.mu.Lock()
			n.rate = rate
			n.mu.Unlock()
			expect(t, "keys", len(must(n.Range(t.Context(), &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys})).Kvs), 5)

			plain := &neighbour{rate: rate, Conn: simtest.Dial(t, strings.TrimPrefix(f.url, "http://"))}
			const body = `{"key":"AA==","range_end":"AA=="}`
			go fmt.Fprintf(plain.Conn, "POST /v3/kv/range HTTP/1.1\r\nHost: etcd\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
			reply := must(http.ReadResponse(bufio.NewReader(plain), nil))
			expect(t, "MiB of JSON", must(io.Copy(io.Discard, reply.Body))>>20, 6)
		})
	}
}

func TestAClientAtItsLimitOfWatchersKeepsItsLeases(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, openNode(t), map[string]any{"max_client_memory": 1 << 20})
		n, lease := f.neighbour(), f.grant()
		before, watches := must(n.LeaseKeepAlive(t.Context())), must(pb.NewWatchClient(n.conn).Watch(t.Context()))
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}
		for full := false; !full; full = must(watches.Recv()).Canceled {
			_ = watches.Send(&pb.WatchRequest{RequestUnion: create})
		}
		_, err := n.Range(t.Context(), &pb.RangeRequest{Key: []byte("k")})
		expect(t, "the error of another call", status.Code(err), codes.ResourceExhausted)
		for _, renewals := range []pb.Lease_LeaseKeepAliveClient{before, must(n.LeaseKeepAlive(t.Context()))} {
			for range 100 { // more than the reserve has room for
				_ = renewals.Send(&pb.LeaseKeepAliveRequest{ID: lease})
			}
			for range 100 {
				expect(t, "the time to live", must(renewals.Recv()).TTL, 3600)
			}
		}
		must(n.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: lease}))
	})
}

func TestWatchersAndStreamsAreLimitedForEachClient(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, openNode(t), smallBudget)
		const reason = "etcdserver: too many requests: the calls, watchers and unread replies of one connection may take 2048 KiB"
		ctx, leave := context.WithCancel(t.Context())
		watches := pb.NewWatchClient(f.neighbour().conn)
		create := func(stream watchStream, key []byte) (*pb.WatchResponse, error) {
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}})
			return stream.Recv()
		}
		stream, created := watchStream{must(watches.Watch(ctx))}, 0
		for ; created < 100; created++ {
			if r := must(create(stream, bytes.Repeat([]byte("k"), 100<<10))); r.Canceled {
				expect(t, "the reason", r.CancelReason, reason)
				break
			}
		}
		expect(t, "watchers with long keys", created, 9)
		var err error
		for i := 0; err == nil && i < 100; i++ {
			_, err = create(watchStream{must(watches.Watch(ctx))}, []byte("k"))
		}
		expect(t, "the error of one stream too many", status.Code(err), codes.ResourceExhausted)
		f.watch(0)
		leave()
		synctest.Wait()
		if held := f.metric("etcd_client_bytes", "state"); held > 128<<10 {
			t.Errorf("two connections and one watcher hold %d bytes", held)
		}
	})
}

// cloggedHost stops each session that writes below /flood, as the gate does with a client that is too fast.
type cloggedHost struct{ *core.Node }

type cloggedSession struct{ sdk.Session }

func (h cloggedHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.Node.Open(ctx, login)
	return cloggedSession{session}, err
}

func (s cloggedSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if len(op.Ops) > 0 && strings.HasPrefix(op.Ops[len(op.Ops)-1].Path, "/etcd/flood") {
		<-ctx.Done()
		return ctx.Err()
	}
	return s.Session.Submit(ctx, cookie, op)
}

func TestAFloodOfWritesHoldsUpNoOtherClient(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, cloggedHost{openNode(t)}, nil)
		flooder, lease := f.neighbour(), f.grant()
		var flood sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		for i := range 400 {
			flood.Go(func() {
				_, _ = flooder.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, "/flood/", i), Value: make([]byte, 50<<10)})
			})
		}
		synctest.Wait()
		inTime, cancel := context.WithTimeout(t.Context(), time.Second) // before the flood's writes time out
		defer cancel()
		must(f.Put(inTime, &pb.PutRequest{Key: []byte("lock"), Value: make([]byte, 1<<20), Lease: lease}))
		for _, client := range []*frontend{f, flooder.frontend} {
			renewals := must(client.LeaseKeepAlive(inTime))
			_ = renewals.Send(&pb.LeaseKeepAliveRequest{ID: lease})
			expect(t, "the time to live", must(renewals.Recv()).TTL, 3600)
		}
		must(f.LeaseRevoke(inTime, &pb.LeaseRevokeRequest{ID: lease}))
		stop()
		flood.Wait()
	})
}
