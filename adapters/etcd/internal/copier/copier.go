// Package copier copies the keys, history, leases and users of a running etcd to Grove, and follows etcd.
//
// Every key keeps its revisions, its version and its lease. So a client that moves keeps its locks, its place in a queue and
// its watches. Each write checks that Grove is still at the revision of the copy, so a write of another client is found.
//
// The copy replays etcd's revisions from a watch. It jumps over those that etcd has compacted (jump.go). It compares all
// keys once, while it follows, so the end takes no longer for a larger store. Until then the leases cannot end in
// Grove (leases.go). A note in the data of the root lets another run continue (target.go). The move ends with a fence
// (switchover.go), behind which the copy passes on renewals to Grove (relay.go) and to etcd (mirror.go). Before all that, it
// tells the operator what the move changes (examine.go).
//
// Run has more goroutines for the watch, the comparison and the leases. They end before it returns.
package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

// Copy is one run.
type Copy struct {
	From, To  grpc.ClientConnInterface
	Users     bool         // also copy the users and roles, and whether etcd asks for logins
	NoHistory bool         // jump to etcd's newest revision
	Report    func(string) // is told of each step, by one goroutine at a time

	// Stop is closed when the copy shall catch up once more, and end; with nil it ends when it has caught up. With Fence it
	// interrupts the copy instead, which ends by itself.
	Stop <-chan struct{}

	Fence   bool                                           // make etcd refuse writes at the end, and pass on its renewals until it stops
	Switch  func(context.Context) error                    // if not nil, it sends the clients to Grove as soon as etcd is fenced
	Answers func(ctx context.Context, peerURL string) bool // if not nil, it reports whether a member of etcd still runs

	// See etcd.CopyOptions for these.
	KeepLeases bool
	Detach     func(context.Context) (string, error)
	Page       func(ctx context.Context, path string) ([]byte, error)
	Ports      func(context.Context) (from, to Port, err error)

	from       side
	auth       *authState
	target     *target
	leases     *leases
	users      *users // nil without Users
	progress   *progress
	fenced     time.Time // when this run has raised the fence
	members    *members
	logins     *pb.AuthStatusResponse // of etcd, if this run began behind the fence and has Users
	foundFence bool                   // an earlier run has raised it
}

// Result is what both stores have at the end.
type Result struct {
	Keys     int   `json:"keys"`
	Leases   int   `json:"leases"`
	Revision int64 `json:"revision"`

	Users  int  `json:"users,omitempty"`
	Roles  int  `json:"roles,omitempty"`
	Logins bool `json:"logins,omitempty"` // are enabled

	Fenced bool `json:"fenced,omitempty"` // etcd refuses writes
}

// wire creates the parts of a run.
func (c *Copy) wire() {
	c.from, c.progress = side{"etcd", c.From}, newProgress(c.Report)
	c.target = &target{side: side{"Grove", c.To}}
	c.members = &members{answers: c.Answers, progress: c.progress}
	c.leases = newLeases(c.from, c.target.side)
	c.target.leases, c.target.progress = c.leases, c.progress
}

// Run copies. It succeeds only if both stores had the same keys at the end. Grove must be empty, or have an earlier revision
// of the same etcd.
func (c *Copy) Run(ctx context.Context) (result Result, err error) {
	c.wire()
	if err := c.open(ctx); err != nil {
		if c.foundFence {
			return result, c.advise(err)
		}
		return result, c.releaseWithoutEtcd(ctx, err)
	}
	if result.Fenced, err = c.isComplete(ctx); err != nil {
		return result, c.advise(err)
	}
	if result.Fenced {
		c.progress.say("an earlier run has completed the copy, and fenced etcd")
	} else if err := c.replicate(ctx, &result); err != nil {
		return result, c.advise(err)
	}
	result.Revision = c.target.note.UpTo
	if result.Fenced {
		err = c.switchOver(ctx, &result)
		return result, err
	}
	if result.Keys, err = c.countKeys(ctx); err != nil {
		return result, err
	}
	if err := newHandover(c.leases, restartGrace).pass(ctx, c.leases.ids(), true); err != nil {
		return result, err
	}
	result.Leases = len(c.leases.ids())
	if c.Users {
		err = c.users.finish(ctx, &result)
	}
	return result, err
}

// openSource checks that etcd allows what the copy must read, and learns its release.
func (c *Copy) openSource(ctx context.Context) (*pb.ResponseHeader, error) {
	header, err := c.from.header(ctx)
	if c.Users && !isGone(err) { // its error says which role is missing
		if _, err := c.from.directory(ctx); err != nil {
			return nil, err
		}
	}
	if err == nil {
		c.auth = &authState{from: c.from, pages: c.Page, release: readRelease(ctx, c.from, c.Page)}
	}
	return header, err
}

// open checks etcd before it changes Grove. Then it learns what Grove has.
func (c *Copy) open(ctx context.Context) error {
	header, err := c.openSource(ctx)
	if err != nil {
		return err
	}
	if c.foundFence, err = (fence{c.from}).stands(ctx); err != nil && c.Fence {
		return err
	}
	c.Fence = c.Fence || c.foundFence // behind the fence of an earlier run, this one ends with a fence too
	if c.Fence {
		if err := c.members.list(ctx, c.from); err != nil {
			return err
		}
	}
	if err := c.target.open(ctx, header.GetClusterId()); err != nil {
		return err
	}
	return c.leases.adoptRenewalRule(ctx, c.progress.say)
}

// isComplete reports whether an earlier run has done all but the switch. Clients may write to Grove already then.
func (c *Copy) isComplete(ctx context.Context) (bool, error) {
	if !c.foundFence || !c.target.note.Fenced {
		return false, nil
	}
	revision, err := c.from.revision(ctx)
	if err != nil || revision != c.target.note.UpTo {
		return false, err
	}
	if c.Users {
		if c.logins, err = c.auth.read(ctx); err != nil {
			return false, err
		}
	}
	return true, c.leases.adopt(ctx)
}

// advise adds to an error whether another run can help, and whether the fence of an earlier run stands.
func (c *Copy) advise(err error) error {
	if code := codeOf(err); code == codes.Unavailable || code == codes.DeadlineExceeded {
		err = fmt.Errorf("%w; the same command continues the copy, also at another member", err)
	}
	if !c.foundFence || errors.Is(err, errFenceStands) || errors.Is(err, errFenceLifted) {
		return err
	}
	return fmt.Errorf("%w; %w", err, errFenceStands)
}

// replicate brings Grove to etcd's last revision, and fences etcd if that is asked for. It leaves the leases held.
func (c *Copy) replicate(ctx context.Context, result *Result) (err error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer func() {
		if err != nil && !errors.Is(err, errFenceStands) && !errors.Is(err, errFenceLifted) {
			err = cmp.Or(context.Cause(ctx), err)
		}
	}()
	if c.Fence {
		running.Go(func() {
			select {
			case <-c.Stop:
				fail(errInterrupted)
			case <-ctx.Done():
			}
		})
	}
	f := &follower{from: c.from, target: c.target, leases: c.leases, progress: c.progress}
	defer f.close()
	if err := f.verify(ctx); err != nil {
		return err
	}
	if c.Report != nil && !c.foundFence {
		c.progress.sayAll(c.examine(ctx))
	}
	if c.Users { // so that the end takes little time, and a user that cannot be copied is found early
		c.users = &users{from: c.from, to: c.target.side, auth: c.auth, fenced: c.foundFence, report: c.progress.say}
		if err := c.users.copy(ctx); err != nil {
			return err
		}
		c.progress.sayAll(c.users.findings())
	}
	running.Go(func() { fail(c.leases.keep(ctx)) })
	if err := f.begin(ctx, c.NoHistory); err != nil {
		return err
	}
	if c.Fence {
		return c.endWithFence(ctx, f, result)
	}
	return c.endWithoutFence(ctx, f)
}

var errInterrupted = errors.New("interrupted before the switch; the same command continues the copy")

// endWithoutFence follows until Stop is closed, and then until nothing changes in etcd. Its leases still end meanwhile.
func (c *Copy) endWithoutFence(ctx context.Context, f *follower) error {
	if c.Stop != nil {
		c.progress.say("following etcd: stop its clients, press Ctrl-C, and start them with Grove's address")
		if err := f.followUntil(ctx, c.Stop); err != nil {
			return err
		}
	}
	if c.Users {
		if err := c.users.copy(ctx); err != nil {
			return err
		}
	}
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	for end := c.target.revision; ; {
		reached := c.target.revision
		if err := c.leases.follow(ctx, reached); err != nil {
			return err
		}
		if err := f.catchUp(ctx); err != nil {
			return err
		}
		if c.target.lastPut > end {
			return fmt.Errorf("etcd was written after the copy of revision %d: stop its clients and copy again, or pass --fence", end)
		}
		if c.target.revision == reached {
			return c.target.record(ctx, false)
		}
	}
}

// countKeys returns the number of keys at the last revision of the copy, or an error if the stores differ in it.
func (c *Copy) countKeys(ctx context.Context) (int, error) {
	revision := c.target.note.UpTo
	ours, err := c.target.count(ctx, revision)
	compacted := isCompacted(err) // by a client that has moved
	if err != nil && !compacted {
		return 0, err
	}
	theirs, err := c.from.count(ctx, revision)
	if err == nil && !compacted && ours != theirs {
		err = fmt.Errorf("at revision %d, etcd has %d keys and Grove has %d", revision, theirs, ours)
	}
	return max(ours, theirs), err
}
