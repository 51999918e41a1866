package backup

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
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
