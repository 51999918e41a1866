package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/grove-coordination/grove/sdk"
)

// httpOwner is the lockOwner of the HTTP API.
type httpOwner struct {
	api *api
	*lease
}

func (o *httpOwner) begin(ctx context.Context) (err error) {
	o.lease, err = o.api.grant(ctx, survivorTTL)
	return err
}

func (o *httpOwner) lock(ctx context.Context, name string) (lock granted, err error) {
	err = o.api.call(ctx, http.MethodPost, "/lock", object{"path": name, "lease": o.id}, &lock)
	return lock, err
}

func (o *httpOwner) holds(ctx context.Context, lock granted) (bool, error) {
	var attached struct{ Nodes []string }
	err := o.api.call(ctx, http.MethodGet, "/lease?lease="+o.id, nil, &attached)
	return slices.Contains(attached.Nodes, lock.Node), err
}

func (o *httpOwner) unlock(ctx context.Context, lock granted) error {
	return o.api.call(ctx, http.MethodDelete, fmt.Sprintf("/lock?path=%s&lease=%s&token=%d", path.Dir(lock.Node), o.id, lock.Token), nil, nil)
}

// etcdOwner is the lockOwner of etcd's Lock service.
type etcdOwner struct {
	nodes []*node
	lease int64
}

func (o *etcdOwner) call(ctx context.Context, calls func(context.Context, etcdConn) error) error {
	return o.nodes[rand.N(len(o.nodes))].callEtcd(ctx, callTime, calls)
}

func (o *etcdOwner) begin(ctx context.Context) error {
	return o.call(ctx, func(ctx context.Context, conn etcdConn) error {
		reply, err := pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(survivorTTL.Seconds())})
		o.lease = reply.GetID()
		return err
	})
}

func (o *etcdOwner) renew(ctx context.Context) error {
	return o.call(ctx, func(ctx context.Context, conn etcdConn) error {
		stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: o.lease}) // Recv returns the error
		reply, err := stream.Recv()
		if err == nil && reply.GetTTL() <= 0 {
			return errNoLease
		}
		return err
	})
}

func (o *etcdOwner) lock(ctx context.Context, name string) (lock granted, err error) {
	err = o.call(ctx, func(ctx context.Context, conn etcdConn) error {
		reply, err := v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte(name), Lease: o.lease})
		lock = granted{Node: string(reply.GetKey()), Token: reply.GetHeader().GetRevision()}
		return err
	})
	return lock, err
}

func (o *etcdOwner) holds(ctx context.Context, lock granted) (found bool, err error) {
	err = o.call(ctx, func(ctx context.Context, conn etcdConn) error {
		reply, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(lock.Node)})
		found = reply.GetCount() > 0
		return err
	})
	return found, err
}

func (o *etcdOwner) unlock(ctx context.Context, lock granted) error {
	return o.call(ctx, func(ctx context.Context, conn etcdConn) error {
		_, err := v3lockpb.NewLockClient(conn).Unlock(ctx, &v3lockpb.UnlockRequest{Key: []byte(lock.Node)})
		return err
	})
}

// sessionOwner is the lockOwner of the ZooKeeper protocol. Its locks are ephemeral nodes.
type sessionOwner struct {
	nodes     []*node
	session   *lockSession // the last connection, or nil
	connected bool
}

// call sends a request. It first continues the session at any server, if the last request has failed.
func (o *sessionOwner) call(op sdk.Op) (sdk.Stat, error) {
	if !o.connected {
		next, err := openLockSession(o.nodes[rand.N(len(o.nodes))], o.session)
		if err != nil {
			return sdk.Stat{}, err
		}
		o.session, o.connected = next, true
	}
	stat, err := o.session.call(op)
	if err != nil {
		o.disconnect()
	}
	return stat, err
}

func (o *sessionOwner) disconnect() {
	if o.connected {
		o.session.close()
	}
	o.connected = false
}

func (o *sessionOwner) begin(ctx context.Context) error {
	o.disconnect()
	o.session = nil
	return o.renew(ctx)
}

func (o *sessionOwner) renew(context.Context) error {
	_, err := o.call(sdk.Op{Kind: sdk.OpPing})
	if errors.Is(err, sdk.CodeSessionExpired) {
		return errNoLease
	}
	return err
}

func (o *sessionOwner) lock(_ context.Context, name string) (granted, error) {
	stat, err := o.call(sdk.Op{Kind: sdk.OpCreate2, Path: name, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
	if errors.Is(err, sdk.CodeNoNode) {
		_, _ = o.call(sdk.Op{Kind: sdk.OpCreate2, Path: path.Dir(name), ACL: sdk.OpenACL()}) // for the next attempt
	}
	return granted{Node: name, Token: stat.Czxid}, err
}

func (o *sessionOwner) holds(_ context.Context, lock granted) (bool, error) {
	_, err := o.call(sdk.Op{Kind: sdk.OpExists, Path: lock.Node})
	if errors.Is(err, sdk.CodeNoNode) {
		return false, nil
	}
	return true, err
}

func (o *sessionOwner) unlock(_ context.Context, lock granted) error {
	_, err := o.call(sdk.Op{Kind: sdk.OpDelete, Path: lock.Node, Version: sdk.AnyVersion})
	return err
}
