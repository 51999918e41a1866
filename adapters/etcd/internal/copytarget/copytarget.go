// Package copytarget has the gRPC methods with which a copy of another etcd keeps its note and its leases in Grove. The keys
// come through kv.ReceiveMethod. etcd lacks these methods.
package copytarget

import (
	"context"
	"encoding/json"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/kv"
	"github.com/grove-coordination/grove/adapters/etcd/internal/lease"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	service = "grove.etcd.CopyTarget"

	// NoteMethod takes a BytesValue with a NoteRequest as JSON, and returns one with the store.CopyNote afterwards.
	NoteMethod = "/" + service + "/Note"

	// LeaseMethod takes a LeaseTimeToLiveResponse, and lets that lease end in TTL seconds; see sdk.OpSetLeaseEnd. With a
	// GrantedTTL it first grants a lease that is missing. Otherwise it ignores such a lease. It returns an empty
	// ResponseHeader.
	LeaseMethod = "/" + service + "/Lease"

	// OpenLeaseMethod is LeaseMethod, but any client may renew a lease that it grants.
	OpenLeaseMethod = "/" + service + "/OpenLease"

	// RenewedMethod takes an Int64Value with the ID of a lease, and returns a BoolValue: whether a client has renewed it within
	// the last five minutes, and after the last LeaseMethod.
	RenewedMethod = "/" + service + "/Renewed"
)

// NoteRequest replaces the note if the store is at a revision, and otherwise fails with kv.ErrOtherRevision. Without a
// revision it only reads.
type NoteRequest struct {
	Revision int64          `json:"revision,omitempty"`
	Note     store.CopyNote `json:"note,omitzero"`
}

// Register offers the methods.
func Register(server grpc.ServiceRegistrar, s *store.Store) {
	t := target{s}
	methods := []grpc.MethodDesc{method("Note", t.note), method("Lease", t.lease), method("OpenLease", t.openLease), method("Renewed", t.renewed)}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: service, HandlerType: (*any)(nil), Methods: methods}, nil)
}

func method[Request, Response any](name string, answer func(context.Context, *Request) (*Response, error)) grpc.MethodDesc {
	handle := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := new(Request)
		if err := decode(request); err != nil {
			return nil, err
		}
		info := &grpc.UnaryServerInfo{FullMethod: "/" + service + "/" + name}
		return intercept(ctx, request, info, func(ctx context.Context, _ any) (any, error) {
			ctx, cancel := context.WithTimeout(ctx, store.Timeout)
			defer cancel()
			return answer(ctx, request)
		})
	}
	return grpc.MethodDesc{MethodName: name, Handler: handle}
}

type target struct{ store *store.Store }

func (t target) renewed(ctx context.Context, id *wrapperspb.Int64Value) (*wrapperspb.BoolValue, error) {
	if _, err := t.store.Sync(ctx); err != nil {
		return nil, err
	}
	replies, err := t.store.Read(ctx, sdk.Op{Kind: sdk.OpGetLease, Lease: id.GetValue(), Limit: -1})
	if err != nil || replies[0].Code == sdk.CodeNoLease {
		return wrapperspb.Bool(false), err
	}
	// sdk.OpSetLeaseEnd notes the end in the data of the lease, and the next renewal clears that.
	return wrapperspb.Bool(replies[0].Result.Stat.DataLength == 0), store.Refusal(&replies[0])
}

func (t target) note(ctx context.Context, text *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	var request NoteRequest
	if err := json.Unmarshal(text.GetValue(), &request); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "the note of the copy: %v", err)
	}
	note := request.Note
	err := t.store.Update(ctx, func(root *store.Root) error {
		switch {
		case request.Revision == 0:
			note = root.Copy
			return store.ErrUnchanged
		case root.Revision != request.Revision:
			return kv.ErrOtherRevision
		}
		root.Copy = note
		return nil
	})
	if err != nil {
		return nil, err
	}
	answer, _ := json.Marshal(note) // numbers cannot fail
	return wrapperspb.Bytes(answer), nil
}

func (t target) lease(ctx context.Context, r *pb.LeaseTimeToLiveResponse) (*pb.ResponseHeader, error) {
	return t.setLease(ctx, r, auth.CallerOf(ctx).LeaseACL())
}

func (t target) openLease(ctx context.Context, r *pb.LeaseTimeToLiveResponse) (*pb.ResponseHeader, error) {
	return t.setLease(ctx, r, append(auth.CallerOf(ctx).LeaseACL(), auth.OpenRenewal))
}

// setLease carries out LeaseMethod. The ACL of a lease that it grants begins with users.
func (t target) setLease(ctx context.Context, r *pb.LeaseTimeToLiveResponse, users []sdk.ACL) (*pb.ResponseHeader, error) {
	const second, longest = 1000, sdk.MaxLeaseTTLAtLevel4 / 1000
	ops := []sdk.Op{{Kind: sdk.OpSetLeaseEnd, Lease: r.GetID(), TTL: min(max(r.GetTTL(), 1), longest) * second}}
	if r.GetGrantedTTL() > 0 && r.GetID() > 0 {
		ttl := min(max(r.GetGrantedTTL(), lease.MinTTL), longest) * second
		users = append(users, sdk.ACL{Perms: sdk.PermWrite, Identity: store.Identity}) // all clients, as in etcd
		ops = []sdk.Op{{Kind: sdk.OpGrantLease, Lease: r.GetID(), TTL: ttl, ACL: users}, ops[0]}
	}
	replies, err := t.store.Write(ctx, ops...)
	if err != nil {
		return nil, err
	}
	for i := range replies {
		switch replies[i].Code {
		case sdk.OK, sdk.CodeNodeExists, sdk.CodeNoLease:
		default:
			return nil, store.Refusal(&replies[i])
		}
	}
	return new(pb.ResponseHeader), nil
}
