package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// fragmentBytes is the size of the largest response with several events that a watcher with fragments gets from etcd.
const fragmentBytes = 2 << 20

// watches is a stream to a member of Grove, and one to etcd with the same watchers.
type watches struct {
	grove, etcd *stream
	latestStart int64 // of all watchers
	close       context.CancelFunc
}

func openWatches(member, reference *server) (*watches, error) {
	ctx, cancel := context.WithCancel(context.Background())
	grove, err1 := openStream(ctx, member)
	etcd, err2 := openStream(ctx, reference)
	return &watches{grove: grove, etcd: etcd, close: cancel}, errors.Join(err1, err2)
}

// send sends a request on both streams, and compares the responses.
func (w *watches) send(ctx context.Context, request *pb.WatchRequest) error {
	want, got := w.etcd.ask(ctx, request), w.grove.ask(ctx, request)
	if got.String() != want.String() {
		return &difference{"the answer to " + watchMethod, got.String(), want.String()}
	}
	w.latestStart = max(w.latestStart, request.GetCreateRequest().GetStartRevision())
	return want.err
}

// compare compares what the watchers have got up to a revision since the last call, and returns the number of events.
func (w *watches) compare(ctx context.Context, revision int64) (count int, err error) {
	// etcd's answer to an earlier request for the progress can pass the creation of a watcher, so it gets a second chance.
	for _, s := range []*stream{w.grove, w.etcd, w.etcd} {
		if err := s.await(ctx, revision); err != nil && s == w.etcd {
			return 0, fmt.Errorf("etcd's stream: %w", err)
		} else if err != nil {
			return 0, &difference{"the stream of watches", err.Error(), "it reports its progress"}
		}
	}
	defer clear(w.grove.seen)
	defer clear(w.etcd.seen)
	ids := slices.AppendSeq(slices.Collect(maps.Keys(w.etcd.seen)), maps.Keys(w.grove.seen))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		got, want := append(w.grove.seen[id], "no more"), append(w.etcd.seen[id], "no more")
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				return 0, &difference{"an event", fmt.Sprintf("watcher %d gets %s", id, got[i]), fmt.Sprintf("watcher %d gets %s", id, want[i])}
			}
		}
		count += len(want) - 1
	}
	return count, nil
}

// stream is one side of the watches.
type stream struct {
	pb.Watch_WatchClient
	responses chan *pb.WatchResponse // closed after err is set
	err       error
	watchers  map[int64]*watcher
	seen      map[int64][]string // the events of each watcher, and what was wrong with their responses
	progress  int64
}

type watcher struct {
	*pb.WatchCreateRequest
	complete int64 // the revision up to which it has all events
}

// openStream returns a stream, which ends with ctx.
func openStream(ctx context.Context, at *server) (*stream, error) {
	client, err := pb.NewWatchClient(at.conn).Watch(at.as(ctx, root))
	if err != nil {
		return nil, err
	}
	s := &stream{Watch_WatchClient: client, responses: make(chan *pb.WatchResponse), watchers: map[int64]*watcher{}, seen: map[int64][]string{}}
	go func() {
		defer close(s.responses)
		for {
			var response *pb.WatchResponse
			if response, s.err = client.Recv(); s.err != nil {
				return
			}
			select {
			case s.responses <- response:
			case <-ctx.Done():
			}
		}
	}()
	return s, nil
}

// ask sends a request, and returns its response if it creates or cancels a watcher.
func (s *stream) ask(ctx context.Context, request *pb.WatchRequest) answer {
	create, cancel := request.GetCreateRequest(), request.GetCancelRequest()
	if create == nil && (cancel == nil || s.watchers[cancel.WatchId] == nil) {
		return answer{err: s.Send(request)}
	}
	_ = s.Send(request) // receive has the reason of a failure
	for {
		response, err := s.receive(ctx)
		switch {
		case err != nil:
			return answer{err: err}
		case create != nil && response.Created:
			if !response.Canceled {
				s.watchers[response.WatchId] = &watcher{WatchCreateRequest: create}
			}
			return answer{response: response}
		case cancel != nil && response.Canceled && response.WatchId == cancel.WatchId:
			delete(s.watchers, cancel.WatchId)
			return answer{response: response}
		}
		s.note(response)
	}
}

func (s *stream) receive(ctx context.Context) (*pb.WatchResponse, error) {
	select {
	case response, ok := <-s.responses:
		if !ok {
			return nil, s.err
		}
		return response, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// await reads until the stream reports a revision as its progress. etcd ignores the request while a watcher is behind.
func (s *stream) await(ctx context.Context, revision int64) error {
	for s.progress = 0; s.progress < revision && len(s.watchers) > 0; {
		_ = s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
		soon, cancel := context.WithTimeout(ctx, 25*time.Millisecond)
		for s.progress < revision {
			response, err := s.receive(soon)
			if err != nil && (soon.Err() == nil || ctx.Err() != nil) {
				cancel()
				return err
			} else if err != nil {
				break
			}
			s.note(response)
		}
		cancel()
	}
	return nil
}

// note records a response that answers no request to create or cancel. How events are batched is up to the server.
func (s *stream) note(r *pb.WatchResponse) {
	w, revision := s.watchers[r.WatchId], r.GetHeader().GetRevision()
	add := func(line string) { s.seen[r.WatchId] = append(s.seen[r.WatchId], line) }
	switch {
	case r.WatchId == -1 && !r.Canceled:
		s.progress = revision
	case w == nil && r.Canceled: // the answer to the request below
	case w == nil:
		add("a response although it does not exist")
	case r.Canceled:
		add(fmt.Sprintf("canceled, compacted at %d, reason %q", r.CompactRevision, r.CancelReason))
		delete(s.watchers, r.WatchId)
		// etcd keeps such a watcher, and reports no progress until the client cancels it.
		_ = s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: r.WatchId}}})
	case len(r.Events) == 0 && !w.ProgressNotify:
		add("an empty response")
	case len(r.Events) == 0:
		w.complete = revision
	default:
		first, last := r.Events[0].Kv.ModRevision, r.Events[len(r.Events)-1].Kv.ModRevision
		if first <= w.complete || last > revision {
			add(fmt.Sprintf("the revisions %d to %d after all of %d, and with the header %d", first, last, w.complete, revision))
		}
		if r.Fragment && !w.Fragment || w.Fragment && len(r.Events) > 1 && proto.Size(r) > fragmentBytes {
			add(fmt.Sprintf("%d bytes with fragment=%t", proto.Size(r), r.Fragment))
		}
		if !r.Fragment {
			w.complete = last
		}
		for _, event := range r.Events {
			add(describe(event))
		}
	}
}
