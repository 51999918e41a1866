//go:build slow

package outages

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	natsgo "github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd"
	grovehttp "github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// ports are the frontends of one member.
type ports struct {
	zookeeper, http, etcd, nats string
	grpc                        *grpc.ClientConn
	plugin                      sdk.Host // behind the border
	leases                      *sdk.ReopeningCaller
	stopNATS                    func()
}

func openPorts(t *testing.T, host sdk.Host) *ports {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	serve := func(ctx context.Context, f sdk.Frontend, settings string) (where string) {
		if settings != "" {
			check(t, f.(sdk.Configurer).Configure([]byte(settings)))
		}
		running.Go(func() {
			if err := f.Serve(ctx, host); err != nil {
				t.Errorf("%s: %v", f.Name(), err)
			}
		})
		eventually(t, func() (err error) {
			where, err = f.(sdk.Readier).Ready()
			return err
		})
		return where
	}
	forNATS, stopNATS := context.WithCancel(t.Context())
	p := &ports{
		zookeeper: serve(t.Context(), zookeeper.New(zookeeper.Config{Listener: listen(t), ReadOnly: true, Logger: quiet}), ""),
		http:      serve(t.Context(), grovehttp.New(grovehttp.Config{Listener: listen(t), Logger: quiet}), ""),
		etcd:      serve(t.Context(), etcd.New(nil), `{"listen": "127.0.0.1:0"}`),
		nats:      serve(forNATS, nats.New(), `{"listen": "127.0.0.1:0", "jetstream": false}`),
		stopNATS:  stopNATS,
	}
	p.leases = sdk.NewReopeningCaller(host, sdk.Login{})
	t.Cleanup(p.leases.Close)
	grant, err := plugins.ParseGrant([]string{"feed"})
	check(t, err)
	near, far := net.Pipe()
	running.Go(func() { _ = plugin.ServeHost(t.Context(), far, far, plugins.Limit(host, grant)) })
	p.plugin = plugin.ConnectHost(near, near)
	p.grpc, err = grpc.NewClient(strings.TrimPrefix(p.etcd, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	t.Cleanup(func() { check(t, errors.Join(near.Close(), p.grpc.Close())) })
	return p
}

// A watcher begins to wait for something that never happens. end waits until it is sent away, and returns an error if that
// happens in a way after which its client would give up.
type watcher func(ctx context.Context, p *ports) (end func() error, err error)

var watchers = map[string]watcher{
	"ZooKeeper": func(ctx context.Context, p *ports) (func() error, error) {
		conn, err := net.Dial("tcp", p.zookeeper)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		_, _ = conn.Write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{TimeoutMillis: int32(3 * patience.Milliseconds())}))
		_, err = wire.NewReader(conn, 100).Next()
		return untilClosed(conn), err
	},
	"etcd watch": func(ctx context.Context, p *ports) (func() error, error) {
		stream, err := pb.NewWatchClient(p.grpc).Watch(ctx)
		if err != nil {
			return nil, err
		}
		_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}})
		_, err = stream.Recv()
		return func() error {
			_, err := stream.Recv()
			if status.Code(err) != codes.Unavailable || strings.Contains(err.Error(), "no leader") {
				return fmt.Errorf("the watch ends with %v", err)
			}
			return nil
		}, err
	},
	"etcd lock": func(ctx context.Context, p *ports) (func() error, error) {
		if _, err := pb.NewKVClient(p.grpc).Put(ctx, &pb.PutRequest{Key: []byte("lock/holder")}); err != nil {
			return nil, err
		}
		lease, err := pb.NewLeaseClient(p.grpc).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3600})
		return func() error {
			_, err := v3lockpb.NewLockClient(p.grpc).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: lease.GetID()})
			if code := status.Code(err); code != codes.Unavailable && code != codes.ResourceExhausted { // the disk can be full first
				return fmt.Errorf("the wait ends with %v", err)
			}
			return nil
		}, err
	},
	"etcd JSON": func(ctx context.Context, p *ports) (func() error, error) {
		return stream(ctx, "POST", p.etcd+"/v3/watch", `{"create_request": {"key": "YQ=="}}`)
	},
	"HTTP watch": func(ctx context.Context, p *ports) (func() error, error) {
		return stream(ctx, "GET", p.http+"/v1/watch", "")
	},
	"HTTP election": func(ctx context.Context, p *ports) (func() error, error) {
		return stream(ctx, "GET", p.http+"/v1/election/observe?path=/election", "")
	},
	"HTTP lock": func(ctx context.Context, p *ports) (func() error, error) {
		holder, first := p.leases.Do(ctx, sdk.Op{Kind: sdk.OpGrantLease, TTL: 3600_000})
		waiter, second := p.leases.Do(ctx, sdk.Op{Kind: sdk.OpGrantLease, TTL: 3600_000})
		if err := errors.Join(first, second); err != nil {
			return nil, err
		}
		held := holder.Attributes.Lease
		lock := func(lease int64) error {
			_, err := stream(ctx, "POST", p.http+"/v1/lock", fmt.Sprintf(`{"path": "/%d", "lease": "%d", "wait": 3600000}`, held, lease))
			return err
		}
		return func() error {
			if err := lock(waiter.Attributes.Lease); !strings.HasPrefix(fmt.Sprint(err), "503") {
				return fmt.Errorf("the wait ends with %v", err)
			}
			return nil
		}, lock(held)
	},
	"NATS": func(ctx context.Context, p *ports) (func() error, error) {
		closed := make(chan error, 1)
		conn, err := natsgo.Connect(p.nats, natsgo.NoReconnect(), natsgo.ClosedHandler(func(*natsgo.Conn) { closed <- nil }))
		if err != nil && strings.Contains(strings.ToLower(err.Error()), "authorization") {
			return func() error { return err }, nil
		}
		context.AfterFunc(ctx, conn.Close)
		return func() error { return <-closed }, err
	},
	"plugin with the signal": func(ctx context.Context, p *ports) (func() error, error) {
		return func() error {
			_, err := p.plugin.AwaitOutage(ctx, sdk.NoOutage)
			return err
		}, nil
	},
	"plugin with only a feed": func(ctx context.Context, p *ports) (func() error, error) {
		feed, err := p.plugin.Follow(ctx, sdk.Following{})
		return func() (err error) {
			defer feed.Close()
			for err == nil {
				_, err = feed.Next(ctx, make([]sdk.Transaction, 16))
			}
			if errors.Is(err, sdk.ErrNotServing) {
				return nil
			}
			return err
		}, err
	},
}

// stream sends a request, and reads the first line of the answer.
func stream(ctx context.Context, method, url, body string) (end func() error, err error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := new(http.Transport).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	line, err := bufio.NewReader(response.Body).ReadString('\n')
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("%s: %s", response.Status, line), response.Body.Close())
	}
	return untilClosed(response.Body), err
}

func untilClosed(from io.ReadCloser) func() error {
	return func() error {
		_, _ = io.Copy(io.Discard, from)
		return from.Close()
	}
}
