package soak

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	survivorsPath = "/soak-survivors"
	survivorTTL   = 30 * time.Second // of a lease, which should outlast the faults
	survivorStep  = 300 * time.Millisecond
)

// lockOwner is a lease or a session at one port. One goroutine uses it.
type lockOwner interface {
	begin(ctx context.Context) error
	// renew returns errNoLease if the lease or the session has ended.
	renew(ctx context.Context) error
	// lock takes a lock that nobody else wants.
	lock(ctx context.Context, name string) (granted, error)
	holds(ctx context.Context, lock granted) (bool, error)
	unlock(ctx context.Context, lock granted) error
}

// SurvivorSummary is the result of the checks of the clients that keep their leases and sessions through restores.
type SurvivorSummary struct {
	Locks int      // that were checked
	Told  int      // times that a client learned after a restore that its lease or session had ended
	Wrong []string // describes each lock that was gone although its owner was renewed, and each token that fell
}

// survivors are clients that give up a lease or a session only when a server says that it has ended. Each always holds a
// lock that is newer than any backup. No restore excuses anything that they see.
type survivors struct {
	era   *atomic.Int64 // see trial.era; only for SurvivorSummary.Told
	names atomic.Int64  // each lock has its own name, so that a request which is applied late changes no other

	mu      sync.Mutex // guards what follows
	summary SurvivorSummary
	idle    []string // the ports whose client has stopped without ever getting a lock
}

// start starts a client for each port of the cluster. They run until ctx ends.
func (s *survivors) start(ctx context.Context, clients *sync.WaitGroup, c *cluster, api *api) {
	clients.Go(func() { s.run(ctx, overHTTP, &httpOwner{api: api}) })
	clients.Go(func() {
		owner := &sessionOwner{nodes: c.nodes}
		defer owner.disconnect()
		s.run(ctx, "the ZooKeeper protocol", owner)
	})
	if c.whole != nil {
		clients.Go(func() { s.run(ctx, overEtcd, &etcdOwner{nodes: c.nodes}) })
	}
}

func (s *survivors) run(ctx context.Context, port string, owner lockOwner) {
	client := survivor{survivors: s, port: port, owner: owner}
	for sleep.For(ctx, survivorStep) {
		client.step(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if client.token == 0 {
		s.idle = append(s.idle, port)
	}
}

// survivor is one of those clients.
type survivor struct {
	*survivors
	port  string
	owner lockOwner

	alive bool
	began int64   // the era in which the owner began
	held  granted // zero if the owner has no lock yet
	token int64   // the last one, also of an earlier owner
}

// step takes the next lock, and then checks and releases the one before.
func (s *survivor) step(ctx context.Context) {
	if !s.alive {
		err := s.owner.begin(ctx)
		s.alive, s.began, s.held = err == nil, s.era.Load(), granted{}
		return
	}
	next, lockErr := s.owner.lock(ctx, fmt.Sprint(survivorsPath, "/", s.names.Add(1)))
	if lockErr == nil {
		if next.Token <= s.token {
			s.fail("got the token %#x after %#x", next.Token, s.token)
		}
		s.token = next.Token
	}
	judged := s.check(ctx)
	if lockErr != nil {
		return
	}
	spare := next // a lock stays until it is judged
	if judged {
		spare, s.held = s.held, next
	}
	if spare.Node != "" {
		_ = s.owner.unlock(ctx, spare) // or it goes with its owner
	}
}

// check looks for the held lock, and then renews its owner. It reports whether both have worked.
func (s *survivor) check(ctx context.Context) bool {
	holds, lookErr := true, error(nil)
	if s.held.Node != "" {
		holds, lookErr = s.owner.holds(ctx, s.held)
	}
	err := s.owner.renew(ctx)
	s.alive = !errors.Is(err, errNoLease)
	judged := err == nil && lookErr == nil
	if judged && !holds {
		s.fail("has lost the lock %s, and was renewed afterwards", s.held.Node)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if judged && s.held.Node != "" {
		s.summary.Locks++
	}
	if !s.alive && s.began != s.era.Load() {
		s.summary.Told++
	}
	return judged
}

func (s *survivor) fail(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.summary.Wrong = append(s.summary.Wrong, fmt.Sprintf("%s a client of %s %s", time.Now().Format(clock), s.port, fmt.Sprintf(format, args...)))
}

// print writes the line of the summary with the first findings, unless s is nil.
func (s *SurvivorSummary) print(out *strings.Builder) {
	if s == nil {
		return
	}
	fmt.Fprintf(out, "survivors     %d of %d locks were lost without notice or had a lower token, %d holders learned of a restore\n", len(s.Wrong), s.Locks, s.Told)
	printFindings(out, s.Wrong)
}
