package watch

import (
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/events"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// watcherBytes is about the memory that a watcher takes beside its keys.
	watcherBytes = 640
	// noID is the id in a response for the whole stream, and for a watcher that was refused.
	noID = -1
)

// stream holds the watchers of one client.
type stream struct {
	*Service
	call       *client.Call
	caller     *auth.Caller
	opening    auth.Opening
	rights     *auth.Rights // with which all watchers were checked last
	send       func(*pb.WatchResponse) error
	protobuf   bool // otherwise the gateway sends the responses as JSON
	subscriber *events.Subscriber
	byID       map[int64]*events.Watcher
	watchers   map[*events.Watcher]*watcher
	reads      []sdk.KeyRead // checkEvents reuses it
	nextID     int64
	asked      bool // the client waits for the progress of all watchers
}

type watcher struct {
	id      int64
	request *pb.WatchCreateRequest
	span    sdk.KeySpan
	active  bool  // it has got events since the last tick
	resumes int64 // the revision from which its client would watch again
}

func newStream(ctx context.Context, s *Service, send func(*pb.WatchResponse) error) *stream {
	caller, subscriber := auth.CallerOf(ctx), s.Hub.Subscribe()
	subscriber.Memory = eventMemory{client.CallOf(ctx)}
	return &stream{
		Service: s, call: client.CallOf(ctx), caller: caller, opening: caller.Opening(), rights: caller.Rights(), send: send,
		subscriber: subscriber, byID: map[int64]*events.Watcher{}, watchers: map[*events.Watcher]*watcher{},
		protobuf: grpc.ServerTransportStreamFromContext(ctx) != nil,
	}
}

func (s *stream) handle(ctx context.Context, request *pb.WatchRequest) error {
	switch r := request.GetRequestUnion().(type) {
	case *pb.WatchRequest_CreateRequest:
		return s.create(ctx, r.CreateRequest)
	case *pb.WatchRequest_CancelRequest:
		if id := r.CancelRequest.GetWatchId(); s.byID[id] != nil {
			s.remove(id)
			return s.send(&pb.WatchResponse{Header: s.Cluster.Header(s.Hub.Revision()), WatchId: id, Canceled: true})
		}
	case *pb.WatchRequest_ProgressRequest:
		s.asked = len(s.watchers) > 0
		return store.Failure(s.subscriber.CatchUp(ctx))
	}
	return nil
}

func (s *stream) create(ctx context.Context, r *pb.WatchCreateRequest) error {
	span := sdk.KeySpan{Start: string(r.GetKey()), End: string(r.GetRangeEnd())}
	if span.Start == "" {
		span.Start = "\x00"
	}
	if reason := s.objection(ctx, r, span); reason != "" {
		if reason == s.caller.Denial().Error() {
			if err := s.endForLogin(ctx, nil); err != nil {
				return err
			}
			s.caller.LogRefusal(ctx, pb.Watch_Watch_FullMethodName, span)
		}
		if err := s.subscriber.CatchUp(ctx); err != nil {
			return store.Failure(err)
		}
		header := s.Cluster.Header(s.Hub.Revision())
		return s.send(&pb.WatchResponse{Header: header, WatchId: noID, Created: true, Canceled: true, CancelReason: reason})
	}
	id := r.GetWatchId()
	if id == 0 {
		for s.byID[s.nextID] != nil {
			s.nextID++
		}
		id = s.nextID
		s.nextID++
	}
	w, revision, err := s.subscriber.Watch(ctx, span, r.GetStartRevision())
	if err != nil {
		return store.Failure(err)
	}
	if !r.GetPrevKv() {
		w.IgnorePrevious()
	}
	s.byID[id], s.watchers[w] = w, &watcher{id: id, request: r, span: span, resumes: cmp.Or(r.GetStartRevision(), revision)}
	return s.send(&pb.WatchResponse{Header: s.Cluster.Header(revision), WatchId: id, Created: true})
}

// objection returns the reason to refuse a watcher, in etcd's words if it has any. Otherwise it counts the watcher's memory,
// and returns "".
func (s *stream) objection(ctx context.Context, r *pb.WatchCreateRequest, span sdk.KeySpan) string {
	switch {
	case r.GetStartRevision() < 0:
		return rpctypes.ErrCompacted.Error()
	case span.Empty():
		return "mvcc: watcher range is empty"
	case r.GetWatchId() != 0 && s.byID[r.GetWatchId()] != nil:
		return "mvcc: duplicate watch ID provided on the WatchStream"
	}
	if err := s.caller.Check(ctx, func(rights *auth.Rights) bool { return rights.Allow(span, sdk.PermRead) }); err != nil {
		return err.Error()
	}
	if err := s.caller.CheckSpan(ctx, span); err != nil {
		return err.Error()
	}
	if err := s.call.KeepWatcher(memoryOf(r)); err != nil {
		return status.Convert(err).Message()
	}
	return ""
}

// memoryOf returns about the bytes that a watcher takes. Both its request and its span have the keys.
func memoryOf(r *pb.WatchCreateRequest) int { return watcherBytes + 2*proto.Size(r) }

func (s *stream) remove(id int64) {
	_ = s.call.Keep(-memoryOf(s.watchers[s.byID[id]].request))
	s.subscriber.Cancel(s.byID[id])
	delete(s.watchers, s.byID[id])
	delete(s.byID, id)
}

// deliver sends the next batch of events. Its watchers have the same keys, so one check after the read holds for all.
func (s *stream) deliver(ctx context.Context) error {
	defer s.call.Unreserve()
	batch, err := s.subscriber.Next(ctx)
	if err != nil || len(batch.Watchers) == 0 {
		return store.Failure(err)
	}
	err = s.subscriber.Memory.Reserve(ctx, s.watchers[batch.Watchers[0]].responseBytes(batch.Events))
	if err != nil {
		return err
	}
	if err := s.caller.CatchUp(ctx); err != nil {
		return err
	}
	if err := s.dropForbidden(ctx, batch.Watchers); err != nil {
		return err
	}
	if s.watchers[batch.Watchers[0]] == nil { // they have just lost their right
		return nil
	}
	if err := s.checkEvents(ctx, &batch); err != nil {
		return s.refuseAll(ctx, batch.Watchers, err)
	}
	var first prepared
	for _, position := range batch.Watchers {
		w := s.watchers[position]
		if !first.suits(w) {
			first = s.prepare(w, &batch)
		}
		if err := s.sendBatch(ctx, w, batch, &first); err != nil {
			return err
		}
	}
	return nil
}

// sendBatch sends a batch and the rest of its revision. If the client has no memory for one response, it gets fragments even
// if it has not asked for them.
func (s *stream) sendBatch(ctx context.Context, w *watcher, batch events.Batch, first *prepared) (err error) {
	header, fragments, size := s.Cluster.Header(batch.Revision), w.request.GetFragment(), 0
	pending := first.messages
	for batch.Offset > 0 {
		if batch, err = s.subscriber.Rest(ctx, batch); err != nil {
			return store.Failure(err)
		}
		if err := s.checkEvents(ctx, &batch); err != nil {
			return s.refuseAll(ctx, batch.Watchers, err)
		}
		more := w.messages(batch.Events)
		for _, event := range more {
			size += events.MessageBytes + 2*proto.Size(event)
		}
		fragments = fragments || !s.call.TryReserveInShare(size)
		if fragments && len(more) > 0 {
			if err := s.sendFragments(&pb.WatchResponse{Header: header, WatchId: w.id, Events: pending, Fragment: true}); err != nil {
				return err
			}
			pending = nil
		}
		pending = append(pending, more...)
	}
	if batch.Compacted != 0 {
		s.remove(w.id)
		return s.send(&pb.WatchResponse{Header: header, WatchId: w.id, Canceled: true, CompactRevision: batch.Compacted})
	}
	if len(pending) == 0 {
		return nil
	}
	w.active, w.resumes = true, pending[len(pending)-1].GetKv().GetModRevision()+1
	response := &pb.WatchResponse{Header: header, WatchId: w.id, Events: pending}
	if fragments {
		return s.sendFragments(response)
	}
	if first.encoded != nil {
		response.Events = nil
		response.ProtoReflect().SetUnknown(first.encoded) // the encoder copies those bytes
	}
	return s.send(response)
}

// sendFragments cuts a response into parts of about the size of the largest request.
func (s *stream) sendFragments(whole *pb.WatchResponse) error {
	for rest := whole.GetEvents(); len(rest) > 0; {
		n := 1
		for size := proto.Size(rest[0]); n < len(rest); n++ {
			if size += proto.Size(rest[n]); size >= s.FragmentBytes {
				break
			}
		}
		part := &pb.WatchResponse{Header: whole.GetHeader(), WatchId: whole.GetWatchId(), Events: rest[:n]}
		part.Fragment = n < len(rest) || whole.GetFragment()
		if err := s.send(part); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// notifyIdle tells its progress to each watcher that has asked for that, and has had no event since the last call.
func (s *stream) notifyIdle() error {
	for position, w := range s.watchers {
		idle := w.request.GetProgressNotify() && !w.active
		if w.active = false; !idle {
			continue
		}
		if revision, ok := s.subscriber.Progress(position); ok {
			if err := s.send(&pb.WatchResponse{Header: s.Cluster.Header(revision), WatchId: w.id}); err != nil {
				return err
			}
		}
	}
	return nil
}

// answerProgress answers a request for the progress as soon as no watcher is behind.
func (s *stream) answerProgress() error {
	if !s.asked || s.subscriber.Behind() {
		return nil
	}
	revision, ok := s.subscriber.ProgressOfAll()
	if !ok {
		s.asked = s.subscriber.Behind() // as in etcd, there is no answer while a watcher waits for a future revision
		return nil
	}
	s.asked = false
	return s.send(&pb.WatchResponse{Header: s.Cluster.Header(revision), WatchId: noID})
}
