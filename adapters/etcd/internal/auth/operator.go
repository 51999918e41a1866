package auth

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// isOperatorTask reports whether a request changes the store for all its clients.
// The last three types are the requests of a copy of another etcd.
func isOperatorTask(request any) bool {
	switch request.(type) {
	case *pb.CompactionRequest, *pb.DefragmentRequest, *pb.MoveLeaderRequest,
		*pb.WatchResponse, *pb.LeaseTimeToLiveResponse, *wrapperspb.BytesValue:
		return true
	}
	return false
}

// checkOperator returns etcd's error if only its login has let the caller in, no roles protect the keys, and it is no
// superuser. Nothing else would keep such a caller from adding a user who has all keys, or from compacting those of others.
func (c *Caller) checkOperator(ctx context.Context) error {
	if c.guard.RootInSpace() || !c.byAccount && c.guard.isListed(ctx) {
		return nil
	}
	session := sdk.NewReopeningCaller(c.guard.host, sdk.Login{Identities: c.proved})
	defer session.Close()
	reply, err := session.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil {
		return store.Failure(err)
	}
	if !sdk.IsSuper(reply.Who) {
		return c.Denial()
	}
	return nil
}
