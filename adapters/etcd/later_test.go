package etcd_test

import (
	"context"
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// uncheckedLogins is a host that gives no verdict on a password.
type uncheckedLogins struct {
	*core.Node
	why error
}

func (h uncheckedLogins) LogIn(context.Context, sdk.Credentials) ([]sdk.Identity, error) {
	return nil, h.why
}

// throttledLogins is a host whose guard refuses every login that it sees.
type throttledLogins struct{ *core.Node }

func (h throttledLogins) LogIn(ctx context.Context, given sdk.Credentials) ([]sdk.Identity, error) {
	_, err := h.Node.LogIn(ctx, given)
	if errors.Is(err, sdk.ErrNoAccount) {
		return nil, err
	}
	return nil, sdk.ErrTooManyLogins
}

func TestUsersOfEtcdNeverRetryWhileAuthenticationIsDisabled(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		users := pb.NewAuthClient(serve(t, throttledLogins{openNode(t)}, nil).conn)
		must(users.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: "root", Password: "secret"}))
		for _, name := range []string{"unknown", "root", access.KeyName("/etcd", "root")} {
			_, err := users.Authenticate(t.Context(), &pb.AuthenticateRequest{Name: name, Password: "secret"})
			expectError(t, name, err, rpctypes.ErrGRPCAuthNotEnabled)
		}
	})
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
