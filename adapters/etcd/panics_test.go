package etcd_test

import (
	"context"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// buggy is a host that panics when a client logs in.
type buggy struct {
	*core.Node
	panics *atomic.Int64
}

func (b buggy) LogIn(context.Context, sdk.Credentials) ([]sdk.Identity, error) {
	b.panics.Add(1)
	panic("a bug")
}

func TestAPanicEndsOnlyItsCall(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := buggy{openNode(t), new(atomic.Int64)}
		f := serve(t, host, nil)
		_, err := pb.NewAuthClient(f.conn).Authenticate(t.Context(), &pb.AuthenticateRequest{Name: "ann", Password: "secret"})
		expect(t, "the code", status.Code(err), codes.Internal)
		expect(t, "the panics", host.panics.Load(), 1)
		expect(t, "the next write", f.put("/a", "1", 0), 2)
	})
}
