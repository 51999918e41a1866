package nats_test

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// slowMember wakes no caller that waits for other rights, and can pause a login's feed after a read.
type slowMember struct {
	*core.Node
	pauses atomic.Bool
	resume chan struct{}
}

func (m *slowMember) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	if known != 0 {
		<-ctx.Done()
		return sdk.Rights{}, ctx.Err()
	}
	return m.Node.AwaitRights(ctx, who, known)
}

func (m *slowMember) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	feed, err := m.Node.FollowAs(ctx, who, want)
	return pausingFeed{feed, m}, err
}

type pausingFeed struct {
	sdk.Feed
	member *slowMember
}

func (f pausingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if f.member.pauses.Load() {
		select {
		case <-f.member.resume:
		case <-ctx.Done():
		}
	}
	return n, err
}

func TestRightThatReturnsBeforeThePublisherWakesHidesNoChange(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.renew(readsOf("/red"))
		member := &slowMember{Node: c.node, resume: make(chan struct{})}
		a := start(t, member, []string{"feed", "read"}, map[string]any{"url": c.url, "token": c.file})
		await(t, "adapter publishes", a.publishes)
		worker := declare(t, connect(t, c.url), "worker", "grove.gap", "grove.*.red.a")
		c.write("/red/a", "1")
		takes(t, worker, "created.red.a=1")
		natstest.Settle()
		member.pauses.Store(true)
		c.take("ann", "red.owner")
		c.write("/red/a", "2")
		<-time.After(time.Second) // the feed has left this change out
		c.give("ann", "red.owner")
		close(member.resume)
		c.write("/red/a", "3")
		takes(t, worker, "changed.red.a=2", "changed.red.a=3")
	})
}

func TestLateUpdateThatPutsOldRightsBackSkipsNoGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.renew(readsOf("/red", "/open"))
		c.start(c.file, true)
		conn := connect(t, c.url)
		js, worker := jetStream(t, conn), declare(t, conn, "worker", "grove.created.open", "grove.snapshot.red.a")
		outdated, err := js.Stream(t.Context(), "GROVE")
		if err != nil {
			t.Fatal(err)
		}
		c.take("ann", "red.owner")
		c.write("/red/a", "hidden")
		c.write("/open", "")
		takes(t, worker, "created.open=")
		if _, err := js.UpdateStream(t.Context(), outdated.CachedInfo().Config); err != nil {
			t.Fatal(err)
		}
		<-time.After(10 * time.Second)
		c.adapter.stop()
		c.give("ann", "red.owner")
		c.start(c.file, true)
		takes(t, worker, "snapshot.red.a=hidden")
	})
}

// A member has the file of a debt, and a late update has left the stream without its mark.
func TestMemberAsksAgainForAGapWhoseMarkIsLost(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		o := openTeams(t, map[string]any{"store_dir": dir})
		account := embedded.StreamAccountName(o.setStream("ann").ID)
		own, shared := declare(t, o.connect("ann"), "own", "grove.gap"), declare(t, o.connect(""), "shared", "grove.gap")
		o.write("/open", "")
		for _, name := range []string{"gap-owed.A", "gap-owed-" + account + ".B", "gap-owed-" + embedded.StreamAccountName(1) + ".REMOVED"} {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		takes(t, own, "gap=")
		takes(t, shared, "gap=")
		await(t, "the member forgets its debts", func() bool {
			left, err := filepath.Glob(filepath.Join(dir, "gap-owed*"))
			return err == nil && len(left) == 0
		})
	})
}
