package token

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

var errOtherRights = errors.New("the token has other rights now")

// ownReader tells the host that a snapshot is for the publisher and not for a client, so it lasts while it is read.
var ownReader = sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "nats"}

// Publish runs a publisher until ctx ends or something fails, and returns the number of its messages.
type Publish func(ctx context.Context, turn Turn) (int, error)

// Carrier remembers the rights with which this process has published. Its zero value is ready, for one goroutine at a time.
type Carrier struct {
	last reach // of the last turn that has begun to publish; zero before the first
}

// Turn is a time in which a publisher has the same rights.
type Turn struct {
	Host sdk.Host // shows what the token may read; its feeds fail when that changes

	carrier *Carrier
	reach   reach
}

// Widened reports whether the token may read more than in the last turn. The caller must then announce a gap.
func (t Turn) Widened() bool {
	last := t.carrier.last
	t.carrier.last = t.reach
	return t.reach.exceeds(last)
}

// Run calls publish for a login, and again whenever its rights change. It returns the sum of the messages, and the first
// other error.
func (c *Carrier) Run(ctx context.Context, host sdk.Host, who []sdk.Identity, publish Publish) (sum int, err error) {
	for {
		n, err := c.takeTurn(ctx, host, who, publish)
		if sum += n; !errors.Is(err, errOtherRights) {
			return sum, err
		}
	}
}

func (c *Carrier) takeTurn(ctx context.Context, host sdk.Host, who []sdk.Identity, publish Publish) (int, error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	rights, err := sdk.Complete(host).AwaitRights(ctx, who, 0)
	if err != nil {
		return 0, err
	}
	as := sdk.Complete(spaces.As(host, func(context.Context) ([]sdk.Identity, error) { return who, nil }))
	var watching sync.WaitGroup
	watching.Go(func() {
		_, err := sdk.Complete(host).AwaitRights(ctx, who, rights.Version)
		end(cmp.Or(err, errOtherRights))
	})
	defer func() { end(nil); watching.Wait() }()
	check := func() error {
		now, err := sdk.Complete(host).AwaitRights(ctx, who, 0)
		if err == nil && (now.Version != rights.Version || now.SpaceRemoved != rights.SpaceRemoved) {
			return errOtherRights
		}
		return cmp.Or(context.Cause(ctx), err)
	}
	snapshot := func(ctx context.Context, path string) (sdk.Snapshot, error) {
		if top := spaces.Top(spaces.Readable(rights)); sdk.Below(top, path) {
			path = top
		}
		return sdk.Complete(host).SnapshotAs(ctx, append(slices.Clip(who), ownReader), path)
	}
	n, err := publish(ctx, Turn{checkedHost{as, check, snapshot}, c, reach{rights, spaces.AccountOf(who)}})
	return n, cmp.Or(context.Cause(ctx), err)
}

// checkedHost gives out only the transactions after whose reading check succeeds. So the publisher's position never passes
// a change that a lost right or a removed space has hidden, unless the stream has the digest of the new rights.
type checkedHost struct {
	sdk.CompleteHost
	check    func() error
	snapshot func(ctx context.Context, path string) (sdk.Snapshot, error)
}

// Snapshot implements sdk.Snapshotter.
func (h checkedHost) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	return h.snapshot(ctx, path)
}

// Follow implements sdk.Host.
func (h checkedHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.CompleteHost.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	return checkedFeed{feed, h.check}, nil
}

type checkedFeed struct {
	sdk.Feed
	check func() error
}

// Next implements sdk.Feed.
func (f checkedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if n == 0 {
		return 0, err
	}
	if err := f.check(); err != nil {
		return 0, err
	}
	return n, err
}
