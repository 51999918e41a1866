//go:build slow

package outages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
)

// rescue replaces the member with the successor of its cluster.
func (m *member) rescue(t *testing.T) {
	check(t, m.close())
	_, err := offline.Rescue{Dir: m.dir, Self: cluster.Member{ID: m.id, Addr: m.addr}}.Run()
	check(t, err)
	successor, err := core.Open(core.Config{ID: m.id, Dir: m.dir, Peer: m.addr, Logger: quiet})
	check(t, err)
	t.Cleanup(func() { check(t, successor.Close()) })
}

// checkRetired checks that a retired member refuses what a member in another outage may still answer.
func checkRetired(ctx context.Context, t *testing.T, p *ports, host sdk.Host) {
	snapshot, err := pb.NewMaintenanceClient(p.grpc).Snapshot(ctx, new(pb.SnapshotRequest))
	check(t, err)
	errOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"etcd snapshot": errOf(snapshot.Recv()),
		"etcd hash":     errOf(pb.NewMaintenanceClient(p.grpc).HashKV(ctx, new(pb.HashKVRequest))),
		"etcd read":     errOf(pb.NewKVClient(p.grpc).Range(ctx, &pb.RangeRequest{Key: []byte("b"), Serializable: true})),
		"HTTP read":     errOf(stream(ctx, "GET", p.http+"/v1/node?path=/", "")),
		"plugin feed":   errOf(p.plugin.Follow(ctx, sdk.Following{Patient: true})),
	} {
		if !strings.Contains(fmt.Sprint(err), "retired") {
			t.Errorf("%s: %v", name, err)
		}
	}
	for word, want := range map[string]string{"isro": "null", "srvr": "not currently serving"} {
		conn, err := net.Dial("tcp", p.zookeeper)
		check(t, err)
		check(t, errOf(io.WriteString(conn, word)))
		answer, err := io.ReadAll(conn)
		check(t, errors.Join(err, conn.Close()))
		if !strings.Contains(string(answer), want) {
			t.Errorf("%s: %s", word, answer)
		}
	}
	eventually(t, func() error {
		if conn, err := net.Dial("tcp", strings.TrimPrefix(strings.Fields(p.nats)[0], "nats://")); err == nil {
			return errors.Join(errors.New("the embedded NATS server still runs"), conn.Close())
		}
		return nil
	})

	restarted := nats.New()
	check(t, restarted.Configure([]byte(`{"listen": "127.0.0.1:0", "jetstream": false}`)))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = restarted.Serve(ctx, host) })
	eventually(t, func() error {
		if where, err := restarted.Ready(); !errors.Is(err, sdk.OutageRetired) {
			return fmt.Errorf("NATS after a restart: %q, %v", where, err)
		}
		return nil
	})
}
