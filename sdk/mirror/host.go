package mirror

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// batch is how many nodes or transactions one call reads.
const batch = 256

var errACL = errors.New("an ACL has changed, which may hide or reveal nodes")

// Host returns the source for a frontend's own copy, which ignores ACLs and spaces. Never pass that on to clients. The
// frontend needs the grant feed for the subtree. Each update after the first is one transaction.
func Host(host sdk.Host) Source {
	return reader{snapshot: sdk.Complete(host).Snapshot, follow: host.Follow}.send
}

// HostAs works like [Host], and leaves out the nodes that a client with these identities may not read. The change of an
// ACL, of a space or of the client's roles starts the copy again. The frontend needs the grant feed here too.
func HostAs(host sdk.Host, who []sdk.Identity) Source {
	complete := sdk.Complete(host)
	source := reader{
		snapshot: func(ctx context.Context, root string) (sdk.Snapshot, error) {
			return complete.SnapshotAs(ctx, who, root)
		},
		follow: func(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
			return complete.FollowAs(ctx, who, want)
		},
		obeysACL: true,
	}.send
	return untilRightsChange(complete, who, source)
}

// reader reads a subtree from a host.
type reader struct {
	snapshot func(context.Context, string) (sdk.Snapshot, error)
	follow   func(context.Context, sdk.Following) (sdk.Feed, error)
	obeysACL bool
}

// send is a Source. A feed that is only interrupted continues without a new snapshot.
func (r reader) send(ctx context.Context, root string, send func(Update) error) error {
	nodes, zxid, err := r.load(ctx, root)
	if err != nil {
		return err
	}
	if err := send(Update{Fresh: true, Changes: nodes}); err != nil {
		return err
	}
	want := sdk.Following{From: zxid}
	pattern := sdk.JoinPath(root, "**")
	if _, err := sdk.ParseGlob(pattern); err == nil && !strings.Contains(root, "*") {
		want.Paths = []string{pattern}
	}
	for {
		var failed error
		err := r.read(ctx, root, &want, func(u Update) error { failed = send(u); return failed })
		interrupted := errors.Is(err, sdk.ErrNotServing) || errors.Is(err, sdk.ErrSessionClosed)
		if failed != nil || !interrupted || final(err) || ctx.Err() != nil {
			return err
		}
		sleep(ctx, 4*firstPause)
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

// read sends the transactions of one feed, and advances want.From.
func (r reader) read(ctx context.Context, root string, want *sdk.Following, send func(Update) error) error {
	feed, err := r.follow(ctx, *want)
	if err != nil {
		return err
	}
	defer feed.Close()
	for page := make([]sdk.Transaction, batch); ; {
		n, ended := feed.Next(ctx, page)
		for _, txn := range page[:n] {
			changes, err := r.pick(root, txn.Changes)
			if len(changes) > 0 {
				err = send(Update{Changes: changes})
			}
			if err != nil {
				return err
			}
			want.From = txn.Zxid
		}
		if ended != nil {
			return ended
		}
	}
}

// pick returns the changes that concern the copy, or an error if it needs a new snapshot.
func (r reader) pick(root string, all []sdk.Change) (changes []sdk.Change, err error) {
	for _, c := range all {
		switch {
		case !sdk.Below(c.Path, root):
		case c.Kind != sdk.ACLChanged:
			changes = append(changes, c)
		case r.obeysACL:
			return nil, errACL
		}
	}
	return changes, nil
}
