package etcd_test

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// buggy is a host that panics when a client logs in, or renews a lease.
type buggy struct{ *core.Node }

func (buggy) LogIn(context.Context, sdk.Credentials) ([]sdk.Identity, error) { panic("a bug") }

func (b buggy) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := b.Node.Open(ctx, login)
	return buggySession{session}, err
}

type buggySession struct{ sdk.Session }

func (s buggySession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if op.Kind == sdk.OpRenewLease {
		panic("a bug")
	}
	return s.Session.Submit(ctx, cookie, op)
}

func TestAPanicEndsOnlyItsCall(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, buggy{openNode(t)}, nil)
		_, err := pb.NewAuthClient(f.conn).Authenticate(t.Context(), &pb.AuthenticateRequest{Name: "ann", Password: "secret"})
		expect(t, "the code of a login", status.Code(err), codes.Internal)
		renewals := must(f.LeaseKeepAlive(t.Context()))
		_ = renewals.Send(&pb.LeaseKeepAliveRequest{ID: f.grant()})
		_, err = renewals.Recv()
		expect(t, "the code of a renewal", status.Code(err), codes.Internal)
		expect(t, "the next write", f.put("/a", "1", 0), 2)
	})
}
