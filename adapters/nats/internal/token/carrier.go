package token

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// versionInterval is how often a turn reads the version in its stream. An external server need not let it hear of updates.
const versionInterval = 5 * time.Second

var errOtherRights = errors.New("the token may have other rights now")

// Publish runs a publisher until ctx ends or something fails, and returns the number of its messages.
type Publish func(ctx context.Context, turn Turn) (int, error)

// Carrier remembers the rights with which this process has published. Its zero value is ready, for one goroutine at a time.
type Carrier struct {
	last *rights.Record // of the last turn that has begun to publish; nil before the first
}

// Turn is a time in which a publisher has the same rights.
type Turn struct {
	Host sdk.Host // shows what the token may read; its reads fail when that changes

	carrier  *Carrier
	record   rights.Record
	end      context.CancelCauseFunc
	watching *sync.WaitGroup
}

// BeginPlain begins a turn without a stream, and reports whether the caller must announce a gap.
func (t Turn) BeginPlain() (gap bool) {
	last := t.carrier.last
	t.carrier.last = &t.record
	return last == nil || rights.Decide(last.Version, last, t.record).Gap
}

// Begin applies the turn's record to a stream. Call it with the turn's context, before the publisher sends a message.
func (t Turn) Begin(ctx context.Context, s rights.Stream) error {
	config, err := rights.Apply(ctx, s, t.carrier.last, t.record)
	if err != nil {
		return err
	}
	t.carrier.last = &t.record
	t.watching.Go(func() { t.watchVersion(ctx, s.JetStream, config.Name) })
	return nil
}

// watchVersion ends the turn when a late update of the stream has dropped its version, and perhaps the mark of a gap.
func (t Turn) watchVersion(ctx context.Context, js jetstream.JetStream, name string) {
	for sleep.For(ctx, versionInterval) {
		asking, cancel := context.WithTimeout(ctx, versionInterval)
		stream, err := js.Stream(asking, name)
		cancel()
		if err == nil && rights.Stored(stream.CachedInfo().Config) != t.record.Version {
			t.end(errOtherRights)
		}
	}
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
	paths, err := host.AwaitRights(ctx, who, 0)
	if err != nil {
		return 0, err
	}
	ctx, end := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer func() { end(nil); watching.Wait() }()
	watching.Go(func() {
		_, err := host.AwaitRights(ctx, who, paths.Version)
		end(cmp.Or(err, errOtherRights))
	})
	n, err := publish(ctx, Turn{newCheckedHost(ctx, end, host, who, paths), c, rights.OfToken(who, paths), end, &watching})
	return n, cmp.Or(context.Cause(ctx), err)
}
