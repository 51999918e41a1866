package watch

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/events"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// In this file, unsent has the watchers whose batch the stream has taken and not sent yet.

// keptReads is the number of events for whose check a stream keeps the memory.
const keptReads = 16

// dropForbidden cancels the watchers whose keys the caller may no longer read.
func (s *stream) dropForbidden(ctx context.Context, unsent []*events.Watcher) error {
	if s.rights == s.caller.Rights() {
		return nil
	}
	s.rights = s.caller.Rights()
	for _, w := range s.watchers {
		if s.rights.Allow(w.span, sdk.PermRead) {
			continue
		}
		if err := s.refuse(ctx, w, sdk.CodeNoAuth, unsent); err != nil {
			return err
		}
	}
	return nil
}

// checkEvents returns the error of auth.Caller.CheckReads for the events of a batch.
func (s *stream) checkEvents(ctx context.Context, batch *events.Batch) error {
	if batch.Public {
		return nil
	}
	all := batch.Events
	s.reads = s.reads[:0]
	for i := range all {
		if i > 0 && all[i].Key.Key == all[i-1].Key.Key { // a client that may read a revision of a key may read the later ones
			continue
		}
		s.reads = append(s.reads, sdk.KeyRead{Span: sdk.KeySpan{Start: all[i].Key.Key}, Revision: max(all[i].Key.Modified-1, 1)})
	}
	err := s.caller.CheckReads(ctx, s.reads)
	clear(s.reads)
	if cap(s.reads) > keptReads {
		s.reads = nil
	}
	return err
}

// refuseAll works like refuse for the watchers of a batch.
func (s *stream) refuseAll(ctx context.Context, unsent []*events.Watcher, why error) error {
	for _, position := range unsent {
		if err := s.refuse(ctx, s.watchers[position], why, unsent); err != nil {
			return err
		}
	}
	return nil
}

// refuse cancels a watcher whose caller may not see its keys, or not at those revisions. It returns any other reason as the
// error of the stream.
func (s *stream) refuse(ctx context.Context, w *watcher, why error, unsent []*events.Watcher) error {
	response := &pb.WatchResponse{Header: s.Cluster.Header(s.Hub.Revision()), WatchId: w.id, Canceled: true}
	if compacted, ok := errors.AsType[*sdk.KeysCompactedError](why); ok {
		response.CompactRevision = compacted.Floor + 1
	} else if errors.Is(why, sdk.CodeNoAuth) && !errors.Is(why, sdk.ErrRevoked) {
		if err := s.endForLogin(ctx, unsent); err != nil {
			return err
		}
		response.CancelReason = s.caller.Denial().Error()
		s.caller.LogRefusal(ctx, pb.Watch_Watch_FullMethodName, w.span)
	} else {
		return store.Failure(why)
	}
	s.remove(w.id)
	return s.send(response)
}

// endForLogin returns the error that makes a client log in and resume its watchers, or nil if no login is due. A quiet
// watcher would resume from a revision that may be compacted by now. Such a one first gets its progress.
func (s *stream) endForLogin(ctx context.Context, unsent []*events.Watcher) error {
	due := s.opening.LoginDue(ctx)
	if due == nil {
		return nil
	}
	keys, err := s.Store.Status(ctx)
	if err != nil {
		return due
	}
	for position, w := range s.watchers {
		revision, ok := s.subscriber.Progress(position)
		if !ok || w.resumes >= keys.Floor || slices.Contains(unsent, position) {
			continue
		}
		if err := s.send(&pb.WatchResponse{Header: s.Cluster.Header(revision), WatchId: w.id}); err != nil {
			return err
		}
	}
	return due
}
