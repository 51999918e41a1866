package etcd

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/metrics"
	"github.com/grove-coordination/grove/sdk"
)

// electingHost is a member that can lose its leader.
type electingHost struct {
	sdk.UnimplementedHost
	leaderless atomic.Bool
}

func (h *electingHost) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Serving: !h.leaderless.Load()}, nil
}

func (h *electingHost) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for served, now := time.Now(), known; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return known, ctx.Err()
		}
		if !h.leaderless.Load() {
			now, served = sdk.NoOutage, time.Now()
		} else if time.Since(served) >= sdk.OutageDelay {
			now = sdk.OutageCutOff
		}
		if now != known {
			return now, nil
		}
	}
}

func TestStreamsThatRequireALeaderOutlastAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := new(electingHost)
		monitor, err := cluster.NewMonitor(t.Context(), host, sdk.Stat{})
		if err != nil {
			t.Fatal(err)
		}
		go monitor.Run(t.Context())
		go monitor.Outages.Follow(t.Context(), host)
		calls := interceptor{next: redirector{&monitor.Outages, monitor.HasLeader}, counts: new(metrics.Calls)}
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader))
		begin := func() <-chan error {
			ended := make(chan error, 1)
			go func() {
				ended <- calls.stream(nil, streamWithContext{ctx: ctx}, new(grpc.StreamServerInfo), func(_ any, s grpc.ServerStream) error {
					<-s.Context().Done()
					return context.Cause(s.Context())
				})
			}()
			return ended
		}
		check := func(what string, ended <-chan error, want error) {
			t.Helper()
			synctest.Wait()
			var got error
			if len(ended) > 0 {
				got = <-ended
			}
			if !errors.Is(got, want) {
				t.Errorf("%s has ended with %v, want %v", what, got, want)
			}
		}
		pass := func(leaderless bool, interval time.Duration) {
			host.leaderless.Store(leaderless)
			time.Sleep(interval)
			synctest.Wait()
		}

		before := begin()
		pass(true, 2*time.Second)
		during := begin()
		synctest.Wait()
		pass(false, 5*time.Second)
		check("a stream from before an election", before, nil)
		check("a stream that began during an election", during, nil)

		pass(true, 4*time.Second)
		check("an open stream without a majority", before, rpctypes.ErrGRPCNoLeader)
		check("a new stream without a majority", begin(), rpctypes.ErrGRPCNoLeader)

		pass(false, time.Second)
		check("a stream after the majority has returned", begin(), nil)
	})
}

func TestOnlyRenewalsEndWithNoLeaderUnasked(t *testing.T) {
	for method, want := range map[string]bool{pb.Lease_LeaseKeepAlive_FullMethodName: true, pb.Watch_Watch_FullMethodName: false} {
		if err := streamEnd(t.Context(), method, sdk.OutageCutOff); errors.Is(err, rpctypes.ErrGRPCNoLeader) != want {
			t.Errorf("%s ends with %v", method, err)
		}
	}
}

// A member that stops may not see the next leader. After "no leader", the Go client would give up the watch or the renewal
// for which it logs in.
func TestLoginAtAStoppingMemberGoesToTheNext(t *testing.T) {
	ctx := metadata.NewIncomingContext(t.Context(),
		metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader, rpctypes.MetadataClientAPIVersionKey, "3.7"))
	info := &grpc.UnaryServerInfo{FullMethod: pb.Auth_Authenticate_FullMethodName}
	for outage, want := range map[sdk.Outage]error{sdk.OutageStopping: errRepeat, sdk.OutageCutOff: rpctypes.ErrGRPCNoLeader} {
		calls := redirector{new(sdk.OutageSignal), func() bool { return true }}
		_, err := calls.unary(ctx, new(pb.AuthenticateRequest), info, func(context.Context, any) (any, error) {
			calls.outages.Set(outage)
			return nil, rpctypes.ErrGRPCNoLeader
		})
		if !errors.Is(err, want) {
			t.Errorf("a login at a member that is %s: %v, want %v", string(outage), err, want)
		}
	}
}
