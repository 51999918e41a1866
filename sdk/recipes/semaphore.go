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
// It shares a path with InterProcessSemaphoreV2 of Curator, or with Semaphore of kazoo, which refuses programs with another
// limit. No layout suits both, because kazoo counts Curator's folders as leases. So the recipe uses Curator's layout until
// it finds kazoo's lock, the node Path-__lock__. Until then each lease has a twin that kazoo counts.
// At that change, waiters can be delayed for a minute or two, until the server has removed Curator's empty nodes. To
// share with kazoo, a program needs the permissions for that node too. To return the path to Curator, stop all
// programs and delete that node.
type Semaphore struct {
	Client *client.Client
	Path   string    // the node of the semaphore; made when missing
	Limit  int       // leases at the same time
	Data   []byte    // tells others who has a lease
	ACL    []sdk.ACL // of the nodes; nil: that of the parent
	Layout Layout    // Kazoo: use kazoo's layout from the start

	followsKazoo bool // it has changed to kazoo's layout by itself
}

// Acquire waits for a lease. When ctx ends before, the program leaves the queue.
func (s *Semaphore) Acquire(ctx context.Context) (*Hold, error) { return s.enter(ctx, true) }

// Try gets a lease if one is free, and returns ErrTaken if not, or if another program gets one at the same moment.
func (s *Semaphore) Try(ctx context.Context) (*Hold, error) { return s.enter(ctx, false) }

// errKazooCame tells a contender with Curator's layout to start again with that of kazoo.
var errKazooCame = errors.New("kazoo uses the semaphore")

// kazooLockPath is the path of the lock that protects the counting in kazoo's layout.
func (s *Semaphore) kazooLockPath() string { return s.Path + "-" + kazooLock }

// checkForKazoo returns errKazooCame if the semaphore must change to kazoo's layout.
func (s *Semaphore) checkForKazoo(ctx context.Context) error {
	_, found, err := s.Client.Exists(ctx, s.kazooLockPath())
	if found {
		return errKazooCame
	}
	return except(err, sdk.CodeNoAuth) // the client's roles may end at the semaphore
}

func (s *Semaphore) enter(ctx context.Context, wait bool) (*Hold, error) {
	hold, err := s.enterInLayout(ctx, wait)
	if errors.Is(err, errKazooCame) {
		changed := *s
		changed.Layout, changed.followsKazoo = Kazoo, true
		return changed.enterInLayout(ctx, wait)
	}
	return hold, err
}

func (s *Semaphore) enterInLayout(ctx context.Context, wait bool) (hold *Hold, err error) {
	lock := Lock{Client: s.Client, Path: sdk.JoinPath(s.Path, curatorLocks), Data: s.Data, ACL: s.ACL, markers: []string{curatorLock}}
	leases := sdk.JoinPath(s.Path, curatorLeases)
	if s.Layout == Kazoo {
		lock.Path, lock.markers, leases = s.kazooLockPath(), []string{kazooLock}, s.Path
		err = s.agree(ctx)
	} else {
		err = s.checkForKazoo(ctx)
	}
	if err != nil {
		return nil, err
	}
	turn, err := lock.enter(ctx, wait)
	if err != nil {
		return nil, err
	}
	err = turn.during(ctx, func(counting context.Context, _ int64) error {
		o, err := createIn(counting, s.Client, leases, leaseName, s.Data, s.ACL)
		if err != nil {
			return err
		}
		if err = s.addTwin(counting, o); err == nil {
			err = s.await(counting, o.nodes[0], o.token, wait)
		}
		if err != nil {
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

// addTwin shows kazoo a lease of Curator's layout. If kazoo's lock is still missing afterwards, every kazoo client will
// count it.
func (s *Semaphore) addTwin(ctx context.Context, lease *owner) error {
	if s.Layout == Kazoo {
		return nil
	}
	twin, err := createIn(ctx, s.Client, s.Path, twinName, s.Data, s.ACL)
	if err != nil {
		return err
	}
	lease.nodes = append(lease.nodes, twin.nodes...)
	return s.checkForKazoo(ctx)
}

// await waits until there are no more leases than allowed, with the one of node, which the zxid created has made.
func (s *Semaphore) await(ctx context.Context, node string, created int64, wait bool) error {
	for {
		leases, err := s.listLeases(ctx)
		if err != nil {
			return err
		}
		own, others := leases.curator, leases.kazoo
		if s.Layout == Kazoo {
			own, others = others, own
		}
		if s.followsKazoo && slices.ContainsFunc(others, isForeignLease) { // its owner does not count kazoo's leases
			return fmt.Errorf("a semaphore cannot serve both Curator and kazoo: if kazoo does not use it, delete %s", s.kazooLockPath())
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
