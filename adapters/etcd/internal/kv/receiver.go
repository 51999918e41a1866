package kv

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// ReceiveMethod is the gRPC method with which a copy of another etcd writes keys with their own revisions. etcd lacks it.
//
// The request is a WatchResponse. Its header has the revision at which the store must be, and its events are in ascending
// order of their revisions. An event without a key only takes its revision. The response is a ResponseHeader.
// A request without events begins a copy; see store.Store.RewindUnused.
const ReceiveMethod = "/grove.etcd.Copy/Receive"

// ErrOtherRevision is the error of ReceiveMethod if the store is not at the revision in the request.
var ErrOtherRevision = status.Error(codes.FailedPrecondition, "another client has written to Grove")

// receiveTimeout limits one request of ReceiveMethod.
const receiveTimeout = time.Minute

// maxAttempts limits the multis for one revision.
const maxAttempts = 100

// markerName is that of a node without a key, with which a transaction takes a revision.
const markerName = "%copy"

// RegisterReceiver offers ReceiveMethod.
func RegisterReceiver(server grpc.ServiceRegistrar, s *store.Store) {
	handle := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := new(pb.WatchResponse)
		if err := decode(request); err != nil {
			return nil, err
		}
		return intercept(ctx, request, &grpc.UnaryServerInfo{FullMethod: ReceiveMethod}, func(ctx context.Context, _ any) (any, error) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), receiveTimeout) // so the note stays true if the copy dies
			defer cancel()
			r, before := &receiver{planner{store: s}}, request.GetHeader().GetRevision()
			reached, err := r.receive(ctx, before, request.GetEvents())
			if reached > before {
				r.note(ctx, before, reached)
			}
			if err != nil {
				return nil, err
			}
			return &pb.ResponseHeader{Revision: reached}, nil
		})
	}
	methods := []grpc.MethodDesc{{MethodName: "Receive", Handler: handle}}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "grove.etcd.Copy", HandlerType: (*any)(nil), Methods: methods}, nil)
}

// receiver carries out one request of ReceiveMethod.
type receiver struct{ planner }

// note moves the copy's note on to the revision that it has reached. Without that, another run must compare all keys.
func (r *receiver) note(ctx context.Context, before, reached int64) {
	_ = r.store.Update(ctx, func(root *store.Root) error {
		if root.Copy.UpTo != before {
			return store.ErrUnchanged
		}
		root.Copy.UpTo = reached
		return nil
	})
}

// receive sends one multi for each revision, all at once. Each checks that the one before it was applied. It returns the
// last revision that is known to be written, also with an error.
func (r *receiver) receive(ctx context.Context, revision int64, events []*mvccpb.Event) (int64, error) {
	if len(events) == 0 {
		if err := r.store.RewindUnused(ctx); err != nil {
			return revision, err
		}
	}
	if revision < 1 {
		return revision, ErrOtherRevision
	}
	for failures := 0; len(events) > 0; {
		groups := byRevision(events)
		multis := make([]sdk.Op, len(groups))
		for i, before := 0, revision; i < len(groups); i++ {
			multis[i], before = r.multiOf(before, groups[i]), groups[i][0].GetKv().GetModRevision()
			if r.parents != nil { // what the planner has learnt holds only for the first
				multis = multis[:1]
				break
			}
		}
		replies, err := r.store.Write(ctx, multis...)
		if err != nil {
			return revision, err
		}
		for i := range replies {
			code, _ := store.Outcome(&replies[i])
			if code == sdk.OK {
				revision, events, failures = groups[i][0].GetKv().GetModRevision(), events[len(groups[i]):], 0
				r.parents = nil // it is out of date
				continue
			}
			if failures++; code == sdk.CodeBadVersion || failures > maxAttempts {
				return revision, ErrOtherRevision
			}
			if err := r.learn(ctx, &multis[i], &replies[i]); err != nil {
				return revision, status.Errorf(status.Code(err), "%.200q: %s", groups[i][0].GetKv().GetKey(), status.Convert(err).Message())
			}
			break
		}
	}
	return revision, nil
}

func byRevision(events []*mvccpb.Event) (groups [][]*mvccpb.Event) {
	for len(events) > 0 {
		n := 1
		for n < len(events) && events[n].GetKv().GetModRevision() == events[0].GetKv().GetModRevision() {
			n++
		}
		groups, events = append(groups, events[:n]), events[n:]
	}
	return groups
}

// appendParents appends the operations that create the upper parents of a path which is too deep for one put. They put and
// delete a node without a key below each.
func appendParents(ops []sdk.Op, path string) []sdk.Op {
	depth := 0
	for i := range len(path) {
		if path[i] != '/' {
			continue
		}
		if depth++; depth%sdk.MaxPutParents == 0 {
			marker := sdk.JoinPath(path[:i], markerName)
			ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: marker, Parents: sdk.ModeContainer},
				sdk.Op{Kind: sdk.OpDelete, Path: marker, Version: sdk.AnyVersion})
		}
	}
	return ops
}

// multiOf returns the transaction for the events of one revision.
func (r *receiver) multiOf(before int64, events []*mvccpb.Event) sdk.Op {
	root, revision := r.store.Root, events[0].GetKv().GetModRevision()
	ops := []sdk.Op{
		checkRevisionOp(string(root), before), {Kind: sdk.OpSetRevision, Path: string(root), Revisions: sdk.Revisions{Modified: revision}},
	}
	var writes []write
	for _, event := range events {
		kv := event.GetKv()
		switch key := string(kv.GetKey()); {
		case key == "":
			marker := sdk.JoinPath(string(root), markerName)
			ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: marker, Data: []byte{}}, sdk.Op{Kind: sdk.OpDelete, Path: marker, Version: sdk.AnyVersion})
		case event.GetType() == mvccpb.Event_DELETE:
			writes = append(writes, write{key: key, deletes: true})
		default:
			revisions := sdk.Revisions{Created: kv.GetCreateRevision(), Modified: revision, Writes: kv.GetVersion()}
			ops = append(ops, sdk.Op{Kind: sdk.OpSetRevision, Path: root.Path(key), Revisions: revisions})
			ops = appendParents(ops, root.Path(key))
			writes = append(writes, write{key: key, data: kv.GetValue(), lease: max(kv.GetLease(), 0)})
		}
	}
	return sdk.Op{Kind: sdk.OpMulti, Ops: r.appendWrites(ops, writes)}
}
