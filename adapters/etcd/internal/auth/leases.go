package auth

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// leaseReader applies etcd's rule for leases, which have no owner: a caller may renew a lease, or attach a key to it, if it
// may write all keys of the lease. Listing them needs read. The cluster itself checks a revocation.
//
// For its own lease, an account needs only one of the keys. Otherwise an owner that takes a role from it would end its
// keys in other spaces too. Nor do the keys count that a team has attached to the caller's lease.
type leaseReader struct {
	root    sdk.KeyRoot
	session *sdk.ReopeningCaller // of a superuser, which sees all keys; it never waits behind a write
}

// check returns etcd's error if a request uses a lease that has a key without the right.
func (l leaseReader) check(ctx context.Context, c *Caller, request any) error {
	ids, perms := leasesOf(request, nil), putPerms
	_, all := request.(*pb.LeaseLeasesRequest)
	if _, shows := request.(*pb.LeaseTimeToLiveRequest); shows || all {
		perms = sdk.PermRead
	}
	if len(ids) == 0 && (!all || c.OwnsLeases()) || c.Rights().everywhere&perms != 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	if perms == sdk.PermRead { // the service reads linearizably
		if err := c.guard.store.Barrier(ctx); err != nil {
			return err
		}
	}
	if all {
		names, err := l.children(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: sdk.LeasesRoot})
		if err != nil {
			return err
		}
		for _, name := range names {
			id, _ := strconv.ParseInt(name, 10, 64) // 0 is no lease
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		paths, err := l.children(ctx, sdk.Op{Kind: sdk.OpGetLease, Lease: id, Version: sdk.AnyVersion})
		if err == nil && !l.allow(c.Rights(), paths, perms) && !isPrivateAndInUse(ctx, c, id, paths) &&
			(perms == sdk.PermRead || !l.keeps(ctx, c, id)) {
			err = c.Check(ctx, func(r *Rights) bool { return l.allow(r, paths, perms) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l leaseReader) allow(r *Rights, paths []string, perms sdk.Perm) bool {
	return !slices.ContainsFunc(paths, func(path string) bool {
		key, ok := l.root.Key(path)
		return ok && !r.Allow(sdk.KeySpan{Start: key}, perms)
	})
}

// isPrivateAndInUse reports whether the caller may write a key of a lease that is not open to all clients of the port. The
// cluster then decides by the ACL of the lease.
func isPrivateAndInUse(ctx context.Context, c *Caller, id int64, paths []string) bool {
	writes := func(path string) bool { return c.Rights().At(path)&putPerms != 0 }
	if !c.OwnsLeases() || !slices.ContainsFunc(paths, writes) {
		return false
	}
	withoutLogin := store.WithSessions(ctx, nil)
	replies, err := c.guard.store.Read(withoutLogin, sdk.Op{Kind: sdk.OpGetLease, Lease: id, Limit: -1})
	return err == nil && replies[0].Code == sdk.CodeNoAuth
}

// keeps asks the cluster whether a lease is the caller's, and the keys that it may not write are those of teams that have
// joined the lease.
func (l leaseReader) keeps(ctx context.Context, c *Caller, id int64) bool {
	if c.refusal != nil {
		return false
	}
	question := access.Request{Do: access.Can, Keys: l.root, Path: sdk.JoinPath(sdk.LeasesRoot, strconv.FormatInt(id, 10))}
	replies, err := c.guard.store.Read(ctx, sdk.Op{Kind: sdk.OpReconfig, Members: new(question.Reshape())})
	if err != nil {
		return false
	}
	var reply access.Reply
	err = json.Unmarshal(replies[0].Result.Data, &reply)
	return err == nil && reply.Decision != nil && reply.Decision.Allowed
}

// children returns the nodes of a lease, or the children of a node. What does not exist has none.
func (l leaseReader) children(ctx context.Context, op sdk.Op) ([]string, error) {
	result, err := l.session.Do(ctx, op)
	if errors.Is(err, sdk.CodeNoLease) || errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	return result.Children, store.Failure(err)
}

// leasesOf appends the leases that a request renews, attaches keys to, or shows the keys of. They may repeat.
func leasesOf(request any, ids []int64) []int64 {
	var id int64
	switch q := request.(type) {
	case *pb.PutRequest:
		id = q.GetLease()
	case *pb.LeaseKeepAliveRequest:
		id = q.GetID()
	case *v3lockpb.LockRequest:
		id = q.GetLease()
	case *v3electionpb.CampaignRequest:
		id = q.GetLease()
	case *pb.LeaseTimeToLiveRequest:
		if q.GetKeys() {
			id = q.GetID()
		}
	case *pb.TxnRequest:
		for _, ops := range [...][]*pb.RequestOp{q.GetSuccess(), q.GetFailure()} {
			for _, op := range ops {
				if ids = leasesOf(op.GetRequestPut(), ids); op.GetRequestTxn() != nil {
					ids = leasesOf(op.GetRequestTxn(), ids)
				}
			}
		}
	}
	if id <= 0 {
		return ids
	}
	return append(ids, id)
}
