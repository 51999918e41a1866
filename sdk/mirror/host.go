package mirror

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror/internal/asof"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// batch is how many nodes or transactions one call reads.
const batch = 256

// confirmInterval is the time between two questions whether a copy is current.
const confirmInterval = time.Second

var errACL = errors.New("an ACL has changed, which may hide or reveal nodes")

// Host returns the source for a frontend's own copy, which ignores ACLs and spaces. Never pass that on to clients. The
// frontend needs the grant feed for the subtree. Each update after the first is one transaction.
func Host(host sdk.Host) Source {
	return reader{snapshot: host.Snapshot, follow: host.Follow, status: host.Status}.send
}

// HostAs works like [Host], and leaves out the nodes that a client with these identities may not read. The change of an
// ACL, space or role that concerns the subtree starts the copy again. The frontend needs the grant feed here too.
func HostAs(host sdk.Host, who []sdk.Identity) Source {
	source := reader{
		snapshot: func(ctx context.Context, root string) (sdk.Snapshot, error) {
			return host.SnapshotAs(ctx, who, root)
		},
		follow: func(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
			return host.FollowAs(ctx, who, want)
		},
		status:   host.Status,
		obeysACL: true,
	}
	return source.send
}

// reader reads a subtree from a host.
type reader struct {
	snapshot func(context.Context, string) (sdk.Snapshot, error)
	follow   func(context.Context, sdk.Following) (sdk.Feed, error)
	status   func(context.Context) (sdk.Status, error)

	obeysACL bool
}

// progress says how far a copy has come.
type progress struct {
	want  sdk.Following // of the next feed
	clock asof.Clock
	asked time.Time // when the copy has last asked for the end of the change log
	last  int64     // that end; negative if the member did not serve
}

// send is a Source. A feed that is only interrupted continues without a new snapshot.
func (r reader) send(ctx context.Context, root string, send func(Update) error) error {
	p := &progress{}
	r.askForEnd(ctx, p) // a member without a quorum gives snapshots too
	nodes, zxid, err := r.load(ctx, root)
	if err != nil {
		return err
	}
	p.want.From = zxid
	if r.obeysACL {
		p.want.WholeBelow = root
	}
	fresh := Update{Fresh: true, Changes: nodes, Zxid: zxid, AsOf: p.clock.Next(time.Time{})}
	p.confirm()
	if err := send(fresh); err != nil {
		return err
	}
	pattern := sdk.JoinPath(root, "**")
	if _, err := sdk.ParseGlob(pattern); err == nil && !strings.Contains(root, "*") {
		p.want.Paths = []string{pattern}
	}
	for {
		var failed error
		err := r.read(ctx, root, p, func(u Update) error { failed = send(u); return failed })
		interrupted := errors.Is(err, sdk.ErrNotServing) || errors.Is(err, sdk.ErrSessionClosed) || errors.Is(err, sdk.CodeQuotaExceeded)
		if failed != nil || !interrupted || final(err) || ctx.Err() != nil {
			return err
		}
		sleep.For(ctx, 4*firstPause)
	}
}

// load reads a whole snapshot.
func (r reader) load(ctx context.Context, root string) (nodes []sdk.Change, zxid int64, err error) {
	snapshot, err := r.snapshot(ctx, root)
	if err != nil {
		return nil, 0, err
	}
	defer snapshot.Close()
	for page := make([]sdk.Change, batch); err == nil; {
		var n int
		n, err = snapshot.Next(ctx, page)
		nodes = append(nodes, page[:n]...)
	}
	if !errors.Is(err, io.EOF) {
		return nil, 0, err
	}
	return nodes, snapshot.Zxid(), nil
}

// read sends the transactions of one feed, and advances p.
func (r reader) read(ctx context.Context, root string, p *progress, send func(Update) error) error {
	if r.obeysACL {
		p.want.RightsAfter = new(p.want.From)
	}
	feed, err := r.follow(ctx, p.want)
	if err != nil {
		return err
	}
	defer feed.Close()
	isACL := func(c sdk.Change) bool { return c.Kind == sdk.ACLChanged && sdk.Below(c.Path, root) }
	for page := make([]sdk.Transaction, batch); ; {
		if p.want.From >= p.last && time.Since(p.asked) >= confirmInterval {
			r.askForEnd(ctx, p)
		}
		p.confirm()
		waiting, stop := context.WithTimeout(ctx, confirmInterval)
		n, ended := feed.Next(waiting, page)
		stop()
		for _, txn := range page[:n] {
			if r.obeysACL && slices.ContainsFunc(txn.Changes, isACL) {
				return errACL
			}
			changes := slices.DeleteFunc(slices.Clone(txn.Changes), func(c sdk.Change) bool {
				return c.Kind == sdk.ACLChanged || !sdk.Below(c.Path, root)
			})
			if len(changes) > 0 {
				if err := send(Update{Changes: changes, Zxid: txn.Zxid, AsOf: p.clock.Next(time.Time{})}); err != nil {
					return err
				}
			}
			p.want.From = txn.Zxid
		}
		if ended != nil && (ctx.Err() != nil || !errors.Is(ended, context.DeadlineExceeded)) {
			return ended
		}
	}
}

// askForEnd notes the end of the change log.
func (r reader) askForEnd(ctx context.Context, p *progress) {
	p.asked, p.last = time.Now(), -1
	if status, err := r.status(ctx); err == nil && status.Serving {
		p.last = status.Last
	}
}

// confirm confirms the copy if it has reached the noted end of the change log.
func (p *progress) confirm() {
	if p.last >= 0 && p.want.From >= p.last {
		p.clock.Confirm(p.asked)
	}
}
