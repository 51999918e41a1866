package login

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	fetchInterval = time.Second // between two questions to a member that has not answered yet

	// The wait for an answer doubles each time that it runs out, because a slow link may have to carry 6 MiB.
	minFetchTimeout = 3 * time.Second
	maxFetchTimeout = 2 * time.Minute
)

var errNoTLS = errors.New("members exchange passwords only over TLS")

// Exchange tells the other members which passwords this one has found right, and learns theirs. Without it, a member that
// starts or inherits clients would compute a slow hash for each of their passwords while they wait.
//
// The members exchange fingerprints, which are fast hashes. So they never store them, and send them only over TLS. A
// fingerprint only replaces the computation: the replicated accounts still decide whether its password is valid.
//
// A body of question.Passwords is a list of new fingerprints. An empty one asks for all, and the answer is such a list.
type Exchange struct {
	Checker *Checker
	Peers   question.Transport
	Others  func() []string // returns the IDs of the other members
	TLS     bool            // the members talk over TLS
}

// Answer handles question.Passwords.
func (e *Exchange) Answer(_ context.Context, body []byte) ([]byte, error) {
	switch {
	case !e.TLS:
		return nil, errNoTLS
	case len(body) == 0:
		return e.Checker.hashes.allRight(), nil
	}
	return nil, e.learn(body)
}

func (e *Exchange) learn(list []byte) error {
	const size = len(fingerprint{})
	if len(list)%size != 0 {
		return fmt.Errorf("a list of fingerprints has %d bytes, which is no multiple of %d", len(list), size)
	}
	for key := range slices.Chunk(list, size) {
		e.Checker.hashes.add(fingerprint(key), true)
	}
	return nil
}

// Run asks each other member once for all that it knows, and passes on this member's results, until ctx ends.
func (e *Exchange) Run(ctx context.Context) {
	if !e.TLS {
		return
	}
	tick := time.NewTimer(sleep.ToNext(fetchInterval))
	defer tick.Stop()
	var fetching sync.WaitGroup
	defer fetching.Wait()
	asked := map[string]bool{}
	for {
		for _, member := range e.Others() {
			if !asked[member] {
				asked[member] = true
				fetching.Go(func() { e.fetch(ctx, member) })
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Reset(sleep.ToNext(fetchInterval))
		case first := <-e.Checker.hashes.news:
			e.tell(ctx, first)
		}
	}
}

// fetch asks a member for all its fingerprints, until it answers or has left the cluster.
func (e *Exchange) fetch(ctx context.Context, member string) {
	for timeout := minFetchTimeout; ctx.Err() == nil && slices.Contains(e.Others(), member); {
		limited, cancel := context.WithTimeout(ctx, timeout)
		list, err := e.Peers.Call(limited, member, question.Passwords, nil)
		if limited.Err() != nil {
			timeout = min(2*timeout, maxFetchTimeout)
		}
		cancel()
		if err == nil {
			err = e.learn(list)
		}
		if err == nil {
			return
		}
		sleep.For(ctx, fetchInterval)
	}
}

// tell sends a new fingerprint, and those that wait behind it, to the other members.
func (e *Exchange) tell(ctx context.Context, first fingerprint) {
	list, news := first[:], e.Checker.hashes.news
	for range len(news) {
		next := <-news
		list = append(list, next[:]...)
	}
	var telling sync.WaitGroup
	defer telling.Wait()
	for _, member := range e.Others() {
		// A member that misses the list fetches it when it starts, or computes the hashes.
		telling.Go(func() { _, _ = question.Ask(ctx, e.Peers, member, question.Passwords, list) })
	}
}
