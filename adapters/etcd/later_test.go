package etcd_test

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// uncheckedLogins is a host that gives no verdict on a password.
type uncheckedLogins struct {
	*core.Node
	why error
}

func (h uncheckedLogins) LogIn(context.Context, sdk.Credentials) ([]sdk.Identity, error) {
	return nil, h.why
}

func TestLoginWithoutAVerdictCanBeRepeated(t *testing.T) {
	for _, why := range []error{sdk.ErrTooManyLogins, context.DeadlineExceeded} {
		simtest.Run(t, func(t *testing.T) {
			f := serve(t, uncheckedLogins{openNode(t), why}, nil)
			_, err := pb.NewAuthClient(f.conn).Authenticate(t.Context(), &pb.AuthenticateRequest{Name: "ann", Password: "secret"})
			expectError(t, why.Error(), err, status.Error(codes.Unavailable, "there is no connection available"))
		})
	}
}
