package etcd_test

import (
	"context"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(2 * time.Minute); !done(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal("waited in vain: ", what)
		}
	}
}

// openNode opens a cluster of one member.
func openNode(t testing.TB) *core.Node {
	t.Helper()
	node := must(core.Open(core.Config{
		ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), Disk: disktest.New(), SegmentSize: 1 << 20,
		ListedFor: func(name string, _ bool) string { return map[string]string{"listed": "/etcd"}[name] }, // as in withLogins
	}))
	t.Cleanup(func() { _ = node.Close() })
	return node
}

// openSession opens a session such as a ZooKeeper client has.
func openSession(t testing.TB, node *core.Node, who ...sdk.Identity) *sdk.ReopeningCaller {
	session := sdk.NewReopeningCaller(node, sdk.Login{Identities: who, Timeout: 40 * time.Second})
	t.Cleanup(session.Close)
	return session
}

// frontend is a running frontend, and a client of it.
type frontend struct {
	*etcd.Frontend
	pb.KVClient
	pb.LeaseClient
	t    testing.TB
	url  string
	conn *grpc.ClientConn
	stop func()
}

// serve starts a frontend with the grant that the server gives it. Several on one node are like those of several members.
func serve(t testing.TB, node sdk.Host, settings map[string]any) *frontend {
	t.Helper()
	all := map[string]any{"listen": "127.0.0.1:0", "root": "/etcd"}
	maps.Copy(all, settings)
	f := &frontend{Frontend: etcd.New(nil), t: t}
	network := simtest.NetworkOf(t)
	f.ListenOn(network)
	f.NameSubjects(func(raw []byte) string {
		var subject pkix.RDNSequence
		must(asn1.Unmarshal(raw, &subject))
		return subject.String()
	})
	if err := f.Configure(must(json.Marshal(all))); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- f.Serve(ctx, plugins.Limit(node, must(plugins.ParseGrant(etcd.Grant(all["root"].(string))))))
	}()
	f.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(f.stop)
	await(t, "the frontend is ready", func() bool {
		f.url, _ = f.Ready()
		return f.url != ""
	})
	_, address, _ := strings.Cut(f.url, "://")
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return network.DialContext(ctx, "tcp", address)
	}
	f.conn = must(grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial)))
	t.Cleanup(func() { _ = f.conn.Close() })
	f.KVClient, f.LeaseClient = pb.NewKVClient(f.conn), pb.NewLeaseClient(f.conn)
	return f
}

// put writes a key, and returns the revision.
func (f *frontend) put(key, value string, lease int64) int64 {
	return must(f.Put(f.t.Context(), &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease})).Header.Revision
}

func (f *frontend) grant() int64 {
	return must(f.LeaseGrant(f.t.Context(), &pb.LeaseGrantRequest{TTL: 3600})).ID
}

var allKeys = []byte{0}

// all returns all keys at a revision in words.
func (f *frontend) all(revision int64) string {
	return words(must(f.Range(f.t.Context(), &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys, Revision: revision})).Kvs...)
}

// words puts each key as KEY=VALUE@CREATED/MODIFIED/VERSION, with a star if it has a lease.
func words(kvs ...*mvccpb.KeyValue) string {
	var all []string
	for _, kv := range kvs {
		if kv != nil {
			star := map[bool]string{true: "*"}[kv.Lease != 0]
			all = append(all, fmt.Sprintf("%s=%s@%d/%d/%d%s", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, star))
		}
	}
	return strings.Join(all, " ")
}

type watchStream struct {
	grpc.BidiStreamingClient[pb.WatchRequest, pb.WatchResponse]
}

// watch watches all keys from a revision on, with their previous values.
func (f *frontend) watch(start int64) watchStream {
	stream := must(pb.NewWatchClient(f.conn).Watch(f.t.Context()))
	create := &pb.WatchCreateRequest{Key: allKeys, RangeEnd: allKeys, StartRevision: start, PrevKv: true}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if created := must(stream.Recv()); !created.Created || created.Canceled {
		f.t.Fatalf("the watch begins with %v", created)
	}
	return watchStream{stream}
}

// until returns the events up to a revision, each as its key in words and "<" and the previous one.
func (w watchStream) until(revision int64) (events []string) {
	for reached := int64(0); reached < revision; {
		response := must(w.Recv())
		if response.Canceled {
			return append(events, fmt.Sprint("compacted at ", response.CompactRevision))
		}
		for _, e := range response.Events {
			events, reached = append(events, words(e.Kv)+"<"+words(e.PrevKv)), e.Kv.ModRevision
		}
	}
	return events
}

func expect[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
