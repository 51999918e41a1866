//go:build slow

package outages

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/sdk"
)

// causes bring the sick member into a state. They return what ends it, or nil.
var causes = map[sdk.Outage]func(*testing.T, *trio, *ports) (cure func()){
	sdk.OutagePaused: func(_ *testing.T, c *trio, _ *ports) func() {
		c.sick.disk.full.Store(true)
		return func() { c.sick.disk.full.Store(false) }
	},
	sdk.OutageCutOff: func(t *testing.T, c *trio, _ *ports) func() {
		for _, m := range c.others {
			check(t, m.close())
		}
		return nil
	},
	sdk.OutageRemoved: func(t *testing.T, c *trio, _ *ports) func() {
		c.others[0].do(t, sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Leaving: c.sick.id, Version: -1}})
		return nil
	},
	sdk.OutageRetired: func(t *testing.T, c *trio, _ *ports) func() {
		c.others[0].rescue(t)
		return nil
	},
	sdk.OutageStopping: func(t *testing.T, c *trio, p *ports) func() {
		c.sick.PrepareStop(t.Context())
		p.stopNATS() // it alone keeps its clients until the server ends it
		return nil
	},
	sdk.OutageRepairing: func(t *testing.T, c *trio, _ *ports) func() {
		c.sick.do(t, sdk.Op{Kind: sdk.OpPut, Path: "/a", Data: make([]byte, 64<<10)})
		shared := c.sick.do(t, sdk.Op{Kind: sdk.OpGetData, Path: "/a"}).Data
		c.snapshots.Lock()
		cure := sync.OnceFunc(c.snapshots.Unlock)
		t.Cleanup(cure)
		c.sick.decay.Store(&shared[0])
		return cure
	},
}

func TestEachOutageSendsTheClientsOfEachProtocolAway(t *testing.T) {
	var all sync.WaitGroup // they mostly wait, so the limit of t.Parallel would only cost time
	defer all.Wait()
	for outage := range causes {
		all.Go(func() { t.Run(string(outage), func(t *testing.T) { play(t, outage) }) })
	}
}

func play(t *testing.T, outage sdk.Outage) {
	c := openTrio(t, outage == sdk.OutageRetired)
	p := openPorts(t, c.sick.Node)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	expectEnd := func(who string, end func() error) {
		waiting.Go(func() {
			if err := cmp.Or(end(), ctx.Err()); err != nil {
				t.Errorf("%s: %v", who, err)
			}
		})
	}
	begin := func(watch watcher) (end func() error) {
		eventually(t, func() (err error) {
			end, err = watch(ctx, p)
			return err
		})
		return end
	}
	for name, watch := range watchers {
		expectEnd(name+", from before", begin(watch))
	}

	cure := causes[outage](t, c, p)
	for now := sdk.NoOutage; now != outage; {
		var err error
		now, err = c.sick.AwaitOutage(ctx, now)
		check(t, err)
	}
	waiting.Wait()
	for name, watch := range watchers {
		if end, refused := watch(ctx, p); refused == nil {
			expectEnd(name+", begun meanwhile", end)
		}
	}
	waiting.Wait()
	if outage != sdk.OutageStopping {
		checkEtcd(ctx, t, p, outage)
	}
	if outage == sdk.OutageRetired {
		checkRetired(ctx, t, p, c.sick.Node)
	}

	if cure != nil {
		cure()
		for _, watch := range watchers {
			begin(watch)
		}
	}
}

// checkEtcd checks what etcd's port still answers.
func checkEtcd(ctx context.Context, t *testing.T, p *ports, outage sdk.Outage) {
	goClient := metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataClientAPIVersionKey, "3.7")
	_, err := pb.NewKVClient(p.grpc).Put(goClient, &pb.PutRequest{Key: []byte("b")})
	if err == nil || rpctypes.ErrorDesc(err) != "there is no connection available" {
		t.Errorf("etcd's Go client would not repeat its put after %v", err)
	}
	_, err = pb.NewKVClient(p.grpc).Range(ctx, &pb.RangeRequest{Key: []byte("b"), Serializable: true})
	if (err == nil) != (outage == sdk.OutageCutOff) {
		t.Errorf("a serializable read: %v", err)
	}
	if state, err := pb.NewMaintenanceClient(p.grpc).Status(ctx, new(pb.StatusRequest)); len(state.GetErrors()) == 0 {
		t.Errorf("the status has no reason: %v, %v", state, err)
	}
	_, err = pb.NewMaintenanceClient(p.grpc).Alarm(ctx, new(pb.AlarmRequest))
	check(t, err)
	for _, page := range []string{"/livez", "/metrics"} {
		_, err = stream(ctx, "GET", p.etcd+page, "")
		check(t, err)
	}
	if _, err := stream(ctx, "GET", p.etcd+"/readyz", ""); !strings.HasPrefix(fmt.Sprint(err), "503") {
		t.Errorf("/readyz: %v", err)
	}
	if _, err := stream(ctx, "GET", p.etcd+"/readyz/serializable_read", ""); (err == nil) != (outage == sdk.OutageCutOff) {
		t.Errorf("the probe for serializable reads: %v", err)
	}
	health, err := grpc_health_v1.NewHealthClient(p.grpc).Check(ctx, new(grpc_health_v1.HealthCheckRequest))
	if health.GetStatus() != grpc_health_v1.HealthCheckResponse_NOT_SERVING {
		t.Errorf("gRPC's health: %v, %v", health, err)
	}
}
