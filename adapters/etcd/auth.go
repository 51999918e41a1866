package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// withoutUsers implements pb.AuthServer as an etcd without logins answers, so that a client with a password still connects.
type withoutUsers struct{ pb.UnimplementedAuthServer }

// Authenticate implements pb.AuthServer.
func (withoutUsers) Authenticate(context.Context, *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	return nil, rpctypes.ErrGRPCAuthNotEnabled
}
