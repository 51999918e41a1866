package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Semaphore gives a limited number of leases. Those who want one get it in the order in which they asked. All programs
// use the same limit.
//
// When the session of a holder is lost, the context of its hold ends before another program can get the lease, unless the
// process stands still; see [Hold.Token].
//
// It is InterProcessSemaphoreV2 of Curator, or with the layout Kazoo, Semaphore of kazoo, which refuses programs with
// another limit. The leases of the other layout count too, but Curator and kazoo count only their own.
type Semaphore struct {
	Client *client.Client
	Path   string    // the node of the semaphore; made when missing
	Limit  int       // leases at the same time
	Data   []byte    // tells others who has a lease
	ACL    []sdk.ACL // of the nodes; nil: that of the parent
	Layout Layout

	// Warn is called at most once in an acquisition, when it finds a lease of the other layout. If it is nil, the warning goes
	// to slog.Default.
	Warn func(*LayoutError)
}

// Acquire waits for a lease. When ctx ends before, the program leaves the queue.
func (s *Semaphore) Acquire(ctx context.Context) (*Hold, error) { return s.enter(ctx, true) }

// Try gets a lease if one is free, and returns ErrTaken if not, or if another program gets one at the same moment.
func (s *Semaphore) Try(ctx context.Context) (*Hold, error) { return s.enter(ctx, false) }

// places are the nodes of the lock that protects the counting, and of the leases.
func (s *Semaphore) places() (lock, leases string) {
	if s.Layout == Kazoo {
		return s.Path + "-" + kazooLock, s.Path
	}
	return sdk.JoinPath(s.Path, curatorLocks), sdk.JoinPath(s.Path, curatorLeases)
}

func (s *Semaphore) enter(ctx context.Context, wait bool) (hold *Hold, err error) {
	path, leases := s.places()
	if s.Layout == Kazoo {
		if err := s.agree(ctx); err != nil {
			return nil, err
		}
	}
	lock := Lock{Client: s.Client, Path: path, Data: s.Data, ACL: s.ACL, Layout: s.Layout}
	turn, err := lock.enter(ctx, wait)
	if err != nil {
		return nil, err
	}
	err = turn.during(ctx, func(counting context.Context, _ int64) error {
		o, err := createIn(counting, s.Client, leases, leaseName, s.Data, s.ACL)
		if err != nil {
			return err
		}
		if err := s.await(counting, o.nodes[0], o.token, wait); err != nil {
			o.giveUp(counting)
			return err
		}
		hold = newHold(ctx, o)
		return nil
	})
	if hold != nil {
		return hold, nil // a failed release of the lock continues in the background
	}
	if lost := turn.Check(); errors.Is(lost, ErrLost) && errors.Is(err, context.Canceled) {
		err = fmt.Errorf("%w: %w", lost, err)
	}
	return nil, fmt.Errorf("semaphore %s: %w", s.Path, err)
}

// await waits until there are no more leases than allowed, with the one of node, which the zxid created has made.
func (s *Semaphore) await(ctx context.Context, node string, created int64, wait bool) error {
	warning := layoutWarning{warn: s.Warn}
	for {
		leases, err := s.listLeases(ctx)
		if err != nil {
			return err
		}
		own, others, otherLayout := leases.curator, leases.kazoo, Kazoo
		if s.Layout == Kazoo {
			own, others, otherLayout = leases.kazoo, leases.curator, Curator
		}
		if len(others) > 0 {
			warning.raise(others[0], otherLayout)
		}
		rivals, err := s.countRivals(ctx, others, created)
		switch {
		case err != nil:
			return err
		case !slices.Contains(own, node):
			return deletedError(node)
		case len(own)+rivals <= s.Limit:
			return nil
		case !wait:
			return ErrTaken
		}
		if err := leases.awaitChange(ctx, s.Client); err != nil {
			return err
		}
	}
}

// agree writes the limit into the node of the semaphore, or compares it. A node that Curator's layout has made has none.
func (s *Semaphore) agree(ctx context.Context) error {
	limit := strconv.Itoa(s.Limit)
	err := createFolder(ctx, s.Client, s.Path, []byte(limit), s.ACL)
	if err != nil {
		return err
	}
	data, _, err := s.Client.Get(ctx, s.Path)
	if err == nil && len(data) > 0 && string(data) != limit {
		err = fmt.Errorf("semaphore %s has %q leases, not %s", s.Path, data, limit)
	}
	return err
}
