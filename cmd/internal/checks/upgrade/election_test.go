//go:build upgrade

package upgrade

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/sdk"
)

// One follower is upgraded, and the leader is killed under its clients of ZooKeeper and etcd. No write fails, each has one
// effect, and a watch goes on.
func TestElectionBesideTheRelease(t *testing.T) {
	release, today := programs(t)
	nodes := []*server{newEtcdServer(t, "n1"), newEtcdServer(t, "n2"), newEtcdServer(t, "n3")}
	startCluster(nodes, release, "--nats.enabled=false")
	upgraded := nodes[(slices.Index(nodes, leaderOf(t, nodes))+1)%3]
	upgraded.restart(today)
	leader := leaderOf(t, nodes)
	if leader == upgraded {
		t.Fatal("the restart of a follower has made it the leader")
	}
	upgraded.readKeys(0)

	var writers sync.WaitGroup
	defer writers.Wait()
	var over atomic.Bool
	defer over.Store(true)
	var written [8]atomic.Int32
	for i := range written {
		connect := []func(*server, string) func(int32) error{zooKeeperWriter, etcdWriter}[i%2]
		write := connect(upgraded, fmt.Sprint("/w", i))
		writers.Go(func() {
			for ; !over.Load(); written[i].Add(1) {
				if err := write(written[i].Load()); err != nil {
					t.Errorf("writer %d: %v", i, err)
					return
				}
			}
		})
	}
	goOn := func() {
		for i := range written {
			want := written[i].Load() + 20
			eventually(t, "the writers go on", func() bool { return written[i].Load() >= want || t.Failed() })
		}
	}
	goOn()
	leader.Kill()
	goOn()
}

// zooKeeperWriter returns a function that writes a node, and fails unless that has had a number of writes before.
func zooKeeperWriter(s *server, path string) func(before int32) error {
	k := s.dial(super)
	must(s.t, errorOf(k.Create(s.t.Context(), path, nil, sdk.ModePersistent, nil)))
	return func(before int32) error { return errorOf(k.Set(s.t.Context(), path, nil, before)) }
}

// etcdWriter returns the same for a key. The function also waits for the event.
func etcdWriter(s *server, key string) func(before int32) error {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(s.t.Context(), "hasleader", "true"), patience)
	s.t.Cleanup(cancel)
	conn, err := grpc.NewClient(s.Etcd, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	watch, err := pb.NewWatchClient(conn).Watch(ctx)
	must(s.t, err)
	must(s.t, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}))
	must(s.t, errorOf(watch.Recv()))
	return func(before int32) error {
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(key)})
		if err != nil {
			return err
		}
		got, err := watch.Recv()
		if err == nil && (len(got.Events) != 1 || got.Events[0].Kv.Version != int64(before)+1) {
			return fmt.Errorf("after write %d the watch has %v", before+1, got)
		}
		return err
	}
}
