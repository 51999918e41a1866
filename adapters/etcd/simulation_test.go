package etcd_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// This file runs on the virtual time of testing/synctest.

// Clients write, read, watch and hold leases at three members. One member gets the log late, and all frontends get the
// changes late. No client can tell.
func TestSimulation(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		cluster := coretest.Open(t, 1, 3)
		t.Cleanup(cluster.Close)
		if err := cluster.Serve(t.Context()); err != nil {
			t.Fatal(err)
		}
		s := &simulation{t: t}
		for i := range cluster.Size() {
			s.frontends = append(s.frontends, serve(t, lateHost{cluster.Node(i), time.Duration(5+20*i) * time.Millisecond}, nil))
		}
		follower := slices.IndexFunc(cluster.Running(), func(i int) bool { return must(cluster.Node(i).Status(t.Context())).Role != sdk.RoleLeader })
		cluster.Slow(cluster.Name(follower), 40*time.Millisecond)
		s.run()
		cluster.Heal()
		s.check()
	})
}

// lateHost is a server whose feeds deliver each transaction up to a time late.
type lateHost struct {
	*core.Node
	most time.Duration
}

func (h lateHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Node.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	return lateFeed{feed, h.most}, nil
}

type lateFeed struct {
	sdk.Feed
	most time.Duration
}

func (f lateFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	count, err := f.Feed.Next(ctx, dst)
	time.Sleep(rand.N(f.most))
	return count, err
}

// simulation holds what the clients of several frontends have seen.
type simulation struct {
	t         *testing.T
	frontends []*frontend
	first     int64        // the revision before the first write
	known     atomic.Int64 // the greatest revision that a client has got in a response

	mu     sync.Mutex // guards the fields below
	reads  []read
	events []*mvccpb.Event // that a watcher has got which keeps moving
}

// read is what a client has got for all keys.
type read struct {
	revision int64
	keys     string
}

// run lets all clients work until holdLease has ended.
func (s *simulation) run() {
	s.first = must(s.frontends[0].Range(s.t.Context(), allRange())).Header.Revision
	ctx, stop := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	for i, f := range s.frontends {
		clients.Go(func() { s.write(ctx, f, fmt.Sprint("key-", i)) })
		for range 2 { // they share rounds through the log
			clients.Go(func() { s.read(ctx, f) })
		}
	}
	clients.Go(func() { s.watch(ctx) })
	clients.Go(func() { s.revokeLeases(ctx) })
	s.holdLease()
	stop()
	clients.Wait()
}

func allRange() *pb.RangeRequest { return &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys} }

// linearizable calls request, and checks that its response has all that any client knew before.
func (s *simulation) linearizable(what string, request func() *pb.ResponseHeader) {
	before := s.known.Load()
	revision := request().Revision
	if revision < before {
		s.t.Errorf("a response is stale: %s has revision %d, and a client knew of revision %d before it", what, revision, before)
	}
	s.learn(revision)
}

// learn notes that a client knows of a revision.
func (s *simulation) learn(revision int64) {
	for known := s.known.Load(); known < revision && !s.known.CompareAndSwap(known, revision); {
		known = s.known.Load()
	}
}

// write puts, deletes and reads in transactions. Each writer has its own key, because writers that conflict wait for a
// mutex, which stops the virtual time.
func (s *simulation) write(ctx context.Context, f *frontend, key string) {
	for i := 0; ctx.Err() == nil; i++ {
		switch time.Sleep(rand.N(100 * time.Millisecond)); i % 4 {
		case 0, 1:
			s.linearizable("a put", func() *pb.ResponseHeader {
				return must(f.Put(s.t.Context(), &pb.PutRequest{Key: []byte(key), Value: fmt.Append(nil, i)})).Header
			})
		case 2:
			s.linearizable("a delete", func() *pb.ResponseHeader {
				return must(f.DeleteRange(s.t.Context(), &pb.DeleteRangeRequest{Key: []byte(key)})).Header
			})
		default:
			s.linearizable("a transaction that reads", func() *pb.ResponseHeader {
				get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: allRange()}}
				response := must(f.Txn(s.t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{get}}))
				return s.noteRead(response.Header, response.Responses[0].GetResponseRange().Kvs)
			})
		}
	}
}

func (s *simulation) read(ctx context.Context, f *frontend) {
	for ; ctx.Err() == nil; time.Sleep(rand.N(100 * time.Millisecond)) {
		s.all(f)
	}
}

// all reads all keys.
func (s *simulation) all(f *frontend) (keys []*mvccpb.KeyValue) {
	s.linearizable("a range", func() *pb.ResponseHeader {
		response := must(f.Range(s.t.Context(), allRange()))
		keys = response.Kvs
		return s.noteRead(response.Header, keys)
	})
	return keys
}

func (s *simulation) noteRead(header *pb.ResponseHeader, keys []*mvccpb.KeyValue) *pb.ResponseHeader {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads = append(s.reads, read{header.Revision, words(keys...)})
	return header
}

// watch watches all keys, and continues at another frontend after a moment: behind its last event, or behind the revision
// that a notice of progress has named.
func (s *simulation) watch(ctx context.Context) {
	for next := s.first + 1; ctx.Err() == nil; time.Sleep(rand.N(50 * time.Millisecond)) {
		moment, cancel := context.WithTimeout(ctx, rand.N(200*time.Millisecond))
		next = s.watchAt(moment, s.frontends[rand.N(len(s.frontends))], next)
		cancel()
	}
}

func (s *simulation) watchAt(ctx context.Context, f *frontend, next int64) int64 {
	stream, err := pb.NewWatchClient(f.conn).Watch(ctx)
	if err != nil {
		return next
	}
	create := &pb.WatchCreateRequest{Key: allKeys, RangeEnd: allKeys, StartRevision: next}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv has the error
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
	for {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return next
		case response.Canceled:
			s.t.Errorf("the frontend cancels a watch: %v", response)
		case len(response.Events) > 0:
			s.mu.Lock()
			s.events = append(s.events, response.Events...)
			s.mu.Unlock()
			next = response.Events[len(response.Events)-1].Kv.ModRevision + 1
			s.learn(next - 1)
		case response.Created:
		case response.Header.Revision+1 < next:
			s.t.Errorf("a watch goes back: it has got revision %d, and its progress is %d", next-1, response.Header.Revision)
		default:
			next = response.Header.Revision + 1
		}
	}
}

// revokeLeases grants, reads and revokes leases, each step at any frontend.
func (s *simulation) revokeLeases(ctx context.Context) {
	anywhere := func() *frontend { return s.frontends[rand.N(len(s.frontends))] }
	for ctx.Err() == nil {
		lease := anywhere().grant()
		written := anywhere().put("revoked", "", lease)
		s.learn(written)
		s.linearizable("a lease's time to live", func() *pb.ResponseHeader {
			response := must(anywhere().LeaseTimeToLive(s.t.Context(), &pb.LeaseTimeToLiveRequest{ID: lease, Keys: true}))
			if len(response.Keys) != 1 {
				s.t.Errorf("a response is stale: a lease has the keys %q, want one", response.Keys)
			}
			return response.Header
		})
		s.linearizable("revoking a lease", func() *pb.ResponseHeader {
			header := must(anywhere().LeaseRevoke(s.t.Context(), &pb.LeaseRevokeRequest{ID: lease})).Header
			if header.Revision <= written {
				s.t.Errorf("a response is stale: revoking a lease gives revision %d, and its key has %d", header.Revision, written)
			}
			return header
		})
	}
}

// holdLease renews a lease at each frontend in turn, and then lets it end. Its key must last for the time to live after each
// renewal, and not much longer after the last.
func (s *simulation) holdLease() {
	const ttl, lateness, rounding = 2 * time.Second, time.Second, 5 * time.Millisecond
	ctx, sent := s.t.Context(), time.Now()
	lease := must(s.frontends[0].LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(ttl.Seconds())})).ID
	s.learn(s.frontends[0].put("leased", "", lease))
	lasts := func() bool {
		return slices.ContainsFunc(s.all(s.frontends[0]), func(kv *mvccpb.KeyValue) bool { return kv.Lease == lease })
	}
	for _, f := range s.frontends {
		time.Sleep(time.Until(sent.Add(ttl / 2)))
		sent = time.Now()
		stream := must(f.LeaseKeepAlive(ctx))
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: lease}) // Recv has the error
		if must(stream.Recv()).TTL == 0 {
			s.t.Error("a lease ends too early: a renewal fails after half of the time to live")
		}
	}
	for lasts() {
		if time.Sleep(50 * time.Millisecond); time.Since(sent) > ttl+lateness {
			s.t.Errorf("a lease ends too late: its key is there %v after the last renewal", time.Since(sent))
			return
		}
	}
	if took := time.Since(sent); took < ttl-rounding {
		s.t.Errorf("a lease ends too early: its key is gone %v after the last renewal", took)
	}
}

// check checks that the watcher has got each revision once and in order, and that each read shows the keys of its revision.
// Each revision of this test changes one key.
func (s *simulation) check() {
	last := s.frontends[0].put("last", "", 0)
	for next := s.first + int64(len(s.events)) + 1; next <= last; {
		moment, cancel := context.WithTimeout(s.t.Context(), time.Second)
		before := next
		next = s.watchAt(moment, s.frontends[0], next)
		if cancel(); next == before {
			s.t.Fatalf("an event is lost or late: revision %d", next)
		}
	}
	keys, states := make(map[string]*mvccpb.KeyValue), map[int64]string{s.first: ""}
	for i, e := range s.events {
		if want := s.first + int64(i) + 1; e.Kv.ModRevision != want {
			s.t.Fatalf("an event is lost, or comes twice: the watcher gets revision %d, want %d", e.Kv.ModRevision, want)
		}
		if keys[string(e.Kv.Key)] = e.Kv; e.Type == mvccpb.Event_DELETE {
			delete(keys, string(e.Kv.Key))
		}
		states[e.Kv.ModRevision] = words(slices.SortedFunc(maps.Values(keys), func(a, b *mvccpb.KeyValue) int { return slices.Compare(a.Key, b.Key) })...)
	}
	for _, r := range s.reads {
		if r.keys != states[r.revision] {
			s.t.Fatalf("a read of revision %d shows %q, and the events give %q", r.revision, r.keys, states[r.revision])
		}
	}
}
