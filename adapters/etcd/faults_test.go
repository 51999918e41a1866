package etcd_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// This file runs on the virtual time of testing/synctest.

// The leader fails while a client renews its lease there, and others write and read at every member. No read is stale, and
// the key of the lease lasts for its time after each renewal that has succeeded.
func TestReadsAndLeasesUnderFaults(t *testing.T) {
	for name, fault := range map[string]func(c *coretest.Cluster, leader, other int){
		"partition":    func(c *coretest.Cluster, leader, other int) { c.Cut(c.Name(leader), c.Name(other)) },
		"mute leader":  func(c *coretest.Cluster, leader, other int) { c.CutOneWay(c.Name(leader), c.Name(other)) },
		"deaf leader":  func(c *coretest.Cluster, leader, other int) { c.CutOneWay(c.Name(other), c.Name(leader)) },
		"pause":        func(c *coretest.Cluster, leader, _ int) { c.Pause(c.Name(leader)) },
		"wrong clocks": func(c *coretest.Cluster, _, other int) { c.Jump(other, time.Duration(2*other-1)*time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				c := coretest.Open(t, 1, 3)
				t.Cleanup(c.Close)
				if err := c.Serve(t.Context()); err != nil {
					t.Fatal(err)
				}
				s := &faultRun{simulation: simulation{t: t}}
				for i := range c.Size() {
					s.frontends = append(s.frontends, serve(t, c.Node(i), nil))
				}
				leader := slices.IndexFunc(c.Running(), func(i int) bool { return must(c.Node(i).Status(t.Context())).Role == sdk.RoleLeader })
				stop := s.start(s.frontends[leader])
				time.Sleep(time.Second)
				c.Jump(leader, -24*time.Hour)
				fault(c, leader, (leader+1)%3)
				fault(c, leader, (leader+2)%3)
				time.Sleep(3 * faultTTL)
				c.Heal()
				time.Sleep(2 * faultTTL)
				stop()
				if s.reads == 0 || s.renewals == 0 {
					t.Errorf("%d reads and %d renewals have succeeded", s.reads, s.renewals)
				}
			})
		})
	}
}

const faultTTL = 2 * time.Second

// faultRun holds what clients know whose requests may fail. simulation.mu guards its fields.
type faultRun struct {
	simulation
	promised, gone  time.Time // the key must last until the first, and a client has missed it at the second
	reads, renewals int
}

// start starts the clients, and returns the function that ends them.
func (s *faultRun) start(holder *frontend) (stop func()) {
	lease := must(holder.LeaseGrant(s.t.Context(), &pb.LeaseGrantRequest{TTL: int64(faultTTL.Seconds())})).ID
	holder.put("leased", "", lease)
	ctx, cancel := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	repeat := func(request func(context.Context)) {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				limited, done := context.WithTimeout(ctx, time.Second)
				request(limited)
				done()
			}
		})
	}
	repeat(func(ctx context.Context) { s.renew(ctx, holder, lease) })
	for _, f := range s.frontends {
		repeat(func(ctx context.Context) { s.look(ctx, f) })
		repeat(func(ctx context.Context) {
			if response, err := f.Put(ctx, &pb.PutRequest{Key: []byte("key")}); err == nil {
				s.learn(response.Header.Revision)
			}
		})
	}
	return func() { cancel(); clients.Wait() }
}

func (s *faultRun) renew(ctx context.Context, f *frontend, lease int64) {
	sent := time.Now()
	stream, err := f.LeaseKeepAlive(ctx)
	if err != nil {
		return
	}
	_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: lease}) // Recv has the error
	if response, err := stream.Recv(); err == nil && response.TTL > 0 {
		s.note(func() { s.promised, s.renewals = sent.Add(faultTTL), s.renewals+1 })
	}
}

func (s *faultRun) look(ctx context.Context, f *frontend) {
	before := s.known.Load()
	response, err := f.Range(ctx, &pb.RangeRequest{Key: []byte("leased")})
	if err != nil {
		return
	}
	if s.learn(response.Header.Revision); response.Header.Revision < before {
		s.t.Errorf("a response is stale: it has revision %d after revision %d", response.Header.Revision, before)
	}
	s.note(func() {
		if s.reads++; response.Count == 0 && s.gone.IsZero() {
			s.gone = time.Now()
		}
	})
}

// note changes what the clients know, and checks it.
func (s *faultRun) note(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if change(); !s.gone.IsZero() && s.gone.Before(s.promised) {
		s.t.Errorf("a lease ends too early: its key is gone %v before its time", s.promised.Sub(s.gone))
	}
}
