//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	etcdLease  = 42
	leasedKey  = "/app/leader"
	counterKey = "/app/counter"
)

// etcdKeys remembers what etcd's clients have seen.
type etcdKeys struct {
	states []etcdState // one for each revision that servers must still have, the latest last
}

// etcdState describes all keys at one revision.
type etcdState struct {
	revision int64
	keys     []string
}

func newEtcdServer(t *testing.T, id string) *server {
	s := newServer(t, id)
	s.settings = []string{"--etcd.listen=" + s.Etcd}
	return s
}

// askEtcd repeats a request to the etcd port until it succeeds.
func (s *server) askEtcd(what string, request func(context.Context, *grpc.ClientConn) error) {
	s.t.Helper()
	succeeds(s.t, s.ID+" "+what, func(ctx context.Context) error {
		conn, err := grpc.NewClient(s.Etcd, grpc.WithTransportCredentials(insecure.NewCredentials()))
		must(s.t, err)
		defer conn.Close()
		return request(ctx, conn)
	})
}

func describeKey(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%q=%q created %d changed %d version %d lease %d", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
}

// stateOf describes the keys in a reply, which may be nil.
func stateOf(reply *pb.RangeResponse) etcdState {
	state := etcdState{revision: reply.GetHeader().GetRevision()}
	for _, kv := range reply.GetKvs() {
		state.keys = append(state.keys, describeKey(kv))
	}
	return state
}

// readKeys reads all keys at a revision, or at the latest for 0. The result has the latest revision.
func (s *server) readKeys(revision int64) (state etcdState) {
	s.t.Helper()
	s.askEtcd(fmt.Sprint("reads the keys at revision ", revision), func(ctx context.Context, conn *grpc.ClientConn) error {
		reply, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision})
		state = stateOf(reply)
		return err
	})
	return state
}

// putKey writes a key unless it has changed after a revision, so that a repeated request does nothing.
func (s *server) putKey(key string, lease, revision int64) {
	s.t.Helper()
	write := &pb.PutRequest{Key: []byte(key), Value: fmt.Append(nil, "after ", revision), Lease: lease}
	unchanged := &pb.Compare{Key: write.Key, Target: pb.Compare_MOD, Result: pb.Compare_LESS, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision + 1}}
	s.askEtcd("puts "+key, func(ctx context.Context, conn *grpc.ClientConn) error {
		return errorOf(pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{unchanged}, Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: write}}},
		}))
	})
}

// writeKeys creates a key with a lease, and keys with each spelling that differs from their node's.
func writeKeys(s *server) etcdKeys {
	s.askEtcd("grants a lease", func(ctx context.Context, conn *grpc.ClientConn) error {
		err := errorOf(pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: etcdLease, TTL: int64(leaseTime.Seconds())}))
		if errors.Is(err, rpctypes.ErrGRPCLeaseExist) { // an earlier attempt has granted it
			return nil
		}
		return err
	})
	leases := map[string]int64{leasedKey: etcdLease, counterKey: 0, "no slash": 0, "/routes/": 0, "/50%/../\x00\xff": 0}
	for key, lease := range leases {
		s.putKey(key, lease, 0)
	}
	first := s.readKeys(0)
	if len(first.keys) != len(leases) {
		s.t.Fatalf("etcd's keys are %v, want %d", first.keys, len(leases))
	}
	return etcdKeys{states: []etcdState{first}}
}

func (k *etcdKeys) latest() etcdState { return k.states[len(k.states)-1] }

// write changes a key, which must give the next revision.
func (k *etcdKeys) write(s *server) {
	before := k.latest().revision
	s.putKey(counterKey, 0, before)
	k.states = append(k.states, s.readKeys(0))
	if got := k.latest().revision; got != before+1 {
		s.t.Fatalf("%s: revision %d follows %d", s.ID, got, before)
	}
}

// check reads the keys at each revision and the lease, and has a watcher return that has missed all changes.
func (k *etcdKeys) check(s *server) {
	if got := s.readKeys(0).revision; got != k.latest().revision {
		s.t.Fatalf("%s is at revision %d, want %d", s.ID, got, k.latest().revision)
	}
	for _, want := range k.states {
		if got := s.readKeys(want.revision); !slices.Equal(got.keys, want.keys) {
			s.t.Fatalf("%s, revision %d:\ngot  %v\nwant %v", s.ID, want.revision, got.keys, want.keys)
		}
	}
	s.askEtcd("reads the lease", func(ctx context.Context, conn *grpc.ClientConn) error {
		lease, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: etcdLease, Keys: true})
		if err == nil && (lease.GrantedTTL != int64(leaseTime.Seconds()) || len(lease.Keys) != 1 || string(lease.Keys[0]) != leasedKey) {
			s.t.Errorf("%s: the lease is %v, want %v with %s", s.ID, lease, leaseTime, leasedKey)
		}
		return err
	})
	s.askEtcd("serves a watcher", func(ctx context.Context, conn *grpc.ClientConn) error {
		watch, err := pb.NewWatchClient(conn).Watch(ctx)
		if err != nil {
			return err
		}
		create := &pb.WatchCreateRequest{Key: []byte(counterKey), StartRevision: k.states[0].revision + 1}
		err = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		for missed := k.states[1:]; err == nil && len(missed) > 0; {
			var reply *pb.WatchResponse
			reply, err = watch.Recv()
			for _, event := range reply.GetEvents() {
				if len(missed) == 0 || !slices.Contains(missed[0].keys, describeKey(event.Kv)) {
					s.t.Fatalf("%s: the watcher gets %v, want the changes to %v", s.ID, event, missed)
				}
				missed = missed[1:]
			}
		}
		return err
	})
}

// afterRestore returns what a restored server must have: the latest keys, at a revision that is a billion higher.
func (k *etcdKeys) afterRestore(s *server) etcdKeys {
	revision := s.readKeys(0).revision
	if revision < k.latest().revision+1e9 {
		s.t.Errorf("the revision was %d, and is %d after a restore", k.latest().revision, revision)
	}
	return etcdKeys{states: []etcdState{{revision, k.latest().keys}}}
}
