package backup

import (
	"context"
	"errors"
	"io"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestRehearsalLeavesThePrefixToTheLiveCluster(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		live, rehearsal := openSource(t, core.Config{Dir: t.TempDir()}), openSource(t, core.Config{Dir: t.TempDir()})
		_, store := newBucket()
		cfg := Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: time.Second}
		first := follow(t, live, cfg)
		first.awaitNote("is complete", 1)
		second := follow(t, rehearsal, cfg) // no client writes meanwhile
		await(t, "the rehearsal ends or uploads", func() bool { return len(second.done)+second.noted("is complete") > 0 })
		second.stop()
		if err := <-second.done; !errors.Is(err, ErrOccupied) {
			t.Fatalf("the rehearsal ends with %v", err)
		}
		zxid := live.write("after the rehearsal")
		time.Sleep(10 * time.Second)
		if _, reached, err := must(offline.OpenInBucket(store, prefix)).StateAt(offline.Moment{}); err != nil || reached.Zxid != zxid {
			t.Errorf("a restore reaches %#x of %#x: %v", reached.Zxid, zxid, err)
		}

		cfg.TakeOver = true
		second = follow(t, rehearsal, cfg)
		second.awaitNote("is complete", 1)
		await(t, "the first command has ended", func() bool { return len(first.done) > 0 })
		if err := <-first.done; err == nil || !strings.Contains(err.Error(), "has taken over") {
			t.Errorf("the first command ends with %v", err)
		}
		second.end()
	})
}

func TestRestoredClusterContinuesInThePrefix(t *testing.T) {
	for name, killed := range map[string]bool{"the old command was stopped": false, "the old command was killed": true} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				b, store := newBucket()
				cfg := Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: time.Second}
				f := follow(t, openSource(t, core.Config{Dir: t.TempDir()}), cfg)
				f.awaitNote("is complete", 1)
				var left map[string][]byte
				must(0, b.do("copy", func() { left = maps.Clone(b.objects) }))
				f.end()
				if killed {
					b.objects = left
				}
				f = follow(t, openSource(t, core.Config{Dir: t.TempDir()}), cfg)
				f.awaitNote("is complete", 1)
				if waited := f.noted("waiting") > 0; waited != killed {
					t.Errorf("the new command has waited: %v", waited)
				}
				f.end()
			})
		})
	}
}

// The notes of a command that waits for another command, and of its takeover.
const (
	waits     = "waiting until it stops"
	takesOver = "taking over"
)

// link is the way of one machine to a bucket.
type link struct {
	*fakeBucket
	isCut atomic.Bool
	delay time.Duration // of each download
}

func (l *link) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	time.Sleep(l.delay)
	return l.fakeBucket.Get(ctx, name, offset, length)
}

func (l *link) List(ctx context.Context, dir string) ([]storage.Info, error) {
	if l.isCut.Load() {
		return nil, errors.New("the link is cut")
	}
	return l.fakeBucket.List(ctx, dir)
}

func (l *link) Put(ctx context.Context, name string, content io.Reader) error {
	if l.isCut.Load() {
		return errors.New("the link is cut")
	}
	return l.fakeBucket.Put(ctx, name, content)
}

// pair has two commands for one cluster and prefix. The first command writes, and the second command waits.
type pair struct {
	*source
	bucket        *fakeBucket
	cfg           Following
	link          *link // of the first command
	first, second *following
}

func newPair(t *testing.T) *pair {
	p := &pair{source: openSource(t, core.Config{Dir: t.TempDir()}), cfg: Following{Dir: prefix, MaxSize: 1 << 30, Pause: time.Second}}
	p.bucket, p.cfg.Store = newBucket()
	p.link = &link{fakeBucket: p.bucket}
	p.first = p.followThrough(p.link)
	p.first.awaitNote("is complete", 1)
	p.second = p.followThrough(&link{fakeBucket: p.bucket})
	p.second.awaitNote(waits, 1)
	return p
}

func (p *pair) followThrough(l *link) *following {
	cfg := p.cfg
	cfg.Store = storage.InBucket(context.Background(), l)
	return follow(p.t, p.source, cfg)
}

// writeFor writes once a second, and returns the zxids of the first write and the last write.
func (p *pair) writeFor(d time.Duration) []int64 {
	zxids := []int64{p.write("first")}
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		p.write("more")
	}
	return append(zxids, p.write("last"))
}

// wantNoGap checks that the first base and its changes have some writes.
func (p *pair) wantNoGap(zxids []int64) {
	p.t.Helper()
	if bases, _, err := offline.Series(p.cfg.Store, prefix); err != nil || len(bases) != 1 {
		p.t.Errorf("the prefix has the bases %v: %v", bases, err)
	}
	wantRestores(p.t, must(offline.OpenInBucket(p.cfg.Store, prefix)), zxids...)
}

func TestSecondCommandWaitsCheaply(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		p := newPair(t)
		zxids := p.writeFor(time.Minute)
		must(0, p.writer.Close())
		time.Sleep(time.Minute)
		requests := make(map[string]int)
		must(0, p.bucket.do("count", func() { p.bucket.fails = func(step string) bool { requests[step]++; return false } }))
		time.Sleep(10 * time.Minute)
		p.bucket.refuse("read", "put")
		if requests["put"] > 20 || requests["read"] > 125+60 {
			t.Errorf("ten minutes without a write cost %v", requests)
		}
		time.Sleep(2 * time.Minute)
		p.bucket.refuse()
		time.Sleep(time.Minute)
		if p.second.noted(takesOver)+p.first.noted("has taken over") > 0 {
			t.Errorf("the second command has not waited: %q", p.second.notes)
		}
		p.second.end()
		p.first.end()
		p.wantNoGap(zxids)
	})
}

func TestSecondCommandTakesOverFromAStoppedCommand(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		p := newPair(t)
		time.Sleep(25 * time.Second)
		p.first.end()
		zxids := []int64{p.write("between")}
		time.Sleep(busyLook + 2*time.Second)
		p.wantNoGap(zxids)
		p.second.end()
	})
}

// To the other command, a killed command and a silent machine look like a cut link.
func TestCommandsTakeTurnsWhenOneFallsSilent(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		p := newPair(t)
		p.writeFor(7 * time.Second)
		p.link.isCut.Store(true)
		zxids := p.writeFor(2*busyLook + uploadTimeout + time.Second)
		time.Sleep(time.Second)
		p.wantNoGap(zxids)

		p.link.isCut.Store(false)
		p.first.awaitNote(waits, 1)
		p.writeFor(time.Minute)
		if p.second.noted("has taken over") > 0 {
			t.Error("the first command has taken the prefix back")
		}
		p.second.end()
		zxids = append(zxids, p.writeFor(2*busyLook)...)
		p.first.end()
		p.wantNoGap(zxids)
	})
}

func TestSecondCommandTakesOverWhileNoClientWrites(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		p := newPair(t)
		must(0, p.writer.Close())
		time.Sleep(time.Minute)
		p.link.isCut.Store(true)
		time.Sleep(idleLook + silence + idleLook + uploadTimeout)
		if p.second.noted(takesOver) != 1 {
			t.Errorf("the second command says %q", p.second.notes)
		}
		p.link.isCut.Store(false)
		p.first.awaitNote(waits, 1)
		p.first.end()
		p.second.end()
	})
}

// Release 0.8.0 takes the prefix at each start, exits when it is replaced, and is restarted by systemd. Here both commands
// need longer for their start than uploadTimeout.
func TestSlowCommandsStopReplacingEachOther(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		p := newPair(t)
		p.second.end()
		p.first.end()
		slow := &link{fakeBucket: p.bucket, delay: 8 * time.Second}
		p.cfg.TakeOver = true
		earlier, starts := p.followThrough(slow), 1
		time.Sleep(time.Second)
		current := p.followThrough(slow)
		var zxids []int64
		for quiet := 0; quiet < 60; quiet++ {
			zxids = p.writeFor(5 * time.Second)
			if earlier.noted("has taken over") > 0 {
				earlier.stop()
				<-earlier.done
				if earlier, starts, quiet = p.followThrough(slow), starts+1, 0; starts > 5 {
					t.Fatal("the commands keep replacing each other")
				}
			}
		}
		current.end()
		earlier.end()
		p.wantNoGap(zxids)
	})
}

func TestBothCommandsSurviveARestoreOfTheCluster(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var now atomic.Pointer[source]
		now.Store(openSource(t, core.Config{Dir: t.TempDir()}))
		_, store := newBucket()
		cfg := Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: time.Second}
		first := followAny(t, now.Load, cfg)
		first.awaitNote("is complete", 1)
		second := followAny(t, now.Load, cfg)
		second.awaitNote(waits, 1)
		must(0, now.Load().Close())
		time.Sleep(2 * time.Minute)
		now.Store(openSource(t, core.Config{Dir: t.TempDir()}))
		first.awaitNote("is complete", 2)
		time.Sleep(time.Minute)
		if second.noted(takesOver) > 0 {
			t.Errorf("the second command says %q", second.notes)
		}
		second.end()
		first.end()
	})
}

// slowUploads is a way to a bucket on which each upload takes two seconds.
type slowUploads struct{ *fakeBucket }

func (s slowUploads) Put(ctx context.Context, name string, content io.Reader) error {
	time.Sleep(2 * time.Second)
	return s.fakeBucket.Put(ctx, name, content)
}

// Two commands start together after a restore, and both take over from the dead command of the old cluster. The loser finds
// the old cluster's changes while the winner uploads its base, and must not take the winner for that cluster.
func TestCommandsThatTakeOverTogetherBothKeepRunning(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		b, store := newBucket()
		cfg := Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: time.Second}
		old := follow(t, openSource(t, core.Config{Dir: t.TempDir()}), cfg)
		old.awaitNote("is complete", 1)
		time.Sleep(time.Minute)
		var left map[string][]byte
		must(0, b.do("copy", func() { left = maps.Clone(b.objects) }))
		old.end()
		b.objects = left

		restored := openSource(t, core.Config{Dir: t.TempDir()})
		var both []*following
		for _, delay := range []time.Duration{0, 100 * time.Millisecond} {
			cfg.Store = storage.InBucket(context.Background(), slowUploads{b})
			time.Sleep(delay)
			both = append(both, follow(t, restored, cfg))
		}
		time.Sleep(5 * time.Minute)
		if both[0].noted(waits)+both[1].noted(waits) == 0 {
			t.Errorf("no command waits for the other: %q and %q", both[0].notes, both[1].notes)
		}
		both[0].end()
		both[1].end()
	})
}

func TestSecondCommandWarnsOfAnotherKeyWhileItWaits(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key, _ := newIdentity(t)
		other, _ := newIdentity(t)
		s := openSource(t, core.Config{Dir: t.TempDir()})
		_, store := newBucket()
		cfg := Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: time.Second, Keys: key}
		first := follow(t, s, cfg)
		first.awaitNote("is complete", 1)
		for warning, keys := range map[string]backupkey.Keys{
			"": key, "would write backups for " + other.Name(): other, "would write clear text": {ClearText: true}, "cannot take over": {},
		} {
			cfg.Keys = keys
			second := follow(t, s, cfg)
			second.awaitNote(waits, 1)
			time.Sleep(2 * time.Minute)
			if second.noted("warning") != min(len(warning), 1) || second.noted(warning) == 0 {
				t.Errorf("want the warning %q: %q", warning, second.notes)
			}
			second.end()
		}
		first.end()
	})
}
