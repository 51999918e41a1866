package auth

import (
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/sdk"
)

// enterAsStranger takes the error of enter. If the method refuses each request and not the stream, it returns a caller
// without any right, whose denial is that error. Otherwise it returns the error.
//
// etcd cancels a watcher that has an unknown token, and keeps the stream. Only that makes jetcd log in again. A renewal may
// need no login at all; see [OpenRenewal].
func (g *Guard) enterAsStranger(method string, refusal error) (*Caller, error) {
	unknown, missing := errors.Is(refusal, rpctypes.ErrGRPCInvalidAuthToken), errors.Is(refusal, rpctypes.ErrGRPCUserEmpty)
	watches, renews := method == pb.Watch_Watch_FullMethodName, method == pb.Lease_LeaseKeepAlive_FullMethodName
	if watches && unknown || renews && (unknown || missing) {
		c := &Caller{guard: g, life: g.life, refusal: refusal, byToken: unknown, logged: g.anonymous.logged}
		c.rights.Store(newRights(g.store.Root, sdk.Rights{Subtrees: []sdk.SubtreePerm{{Path: "/"}}}))
		return c, nil
	}
	return nil, refusal
}
