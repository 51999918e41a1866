package teams

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// SilenceLimit is how long a watcher may hear nothing of an acknowledged write. It is longer than any pause of a process.
const SilenceLimit = 20 * time.Second

// The watcher counts ticks, and not the time, so that a pause of its own process causes no false alarm.
const silenceTick = 250 * time.Millisecond

// watcher watches the node of a writer. It must get each write or a later one, an error, or a closed connection.
type watcher struct {
	user
	of *writer
}

// use watches until the watch ends or falls silent.
func (w *watcher) use(ctx context.Context, c conn) error {
	var judge sync.WaitGroup
	defer judge.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unset := time.AfterFunc(callTimeout, cancel)
	defer unset.Stop()
	var heard atomic.Int64 // the watcher expects the writes above this number
	begin := sync.OnceFunc(func() {
		unset.Stop()
		heard.Store(w.of.sent.Load())
		judge.Go(func() {
			w.awaitSilence(ctx, &heard)
			cancel()
		})
	})
	return c.watch(ctx, w.of.path, func(data []byte) {
		begin()
		if len(data) == 0 {
			return
		}
		got := decode(data)
		w.note(Privacy, got.Team == w.team.name, "was told of %q", data)
		if got.Team == w.team.name && got.Number > heard.Load() {
			heard.Store(got.Number)
			w.successes.Add(1)
			w.note(Watchers, true, "")
		}
	})
}

// awaitSilence returns when ctx ends, or after it has reported that the watcher lacks a write and hears nothing.
func (w *watcher) awaitSilence(ctx context.Context, heard *atomic.Int64) {
	var last int64
	var silence time.Duration
	for sleep.For(ctx, silenceTick) {
		now := heard.Load()
		if now != last || now >= w.of.acknowledged.Load() {
			last, silence = now, 0
			continue
		}
		silence += silenceTick
		if silence > SilenceLimit {
			w.note(Watchers, false, "heard nothing for %v of the writes %d to %d", SilenceLimit, now+1, w.of.acknowledged.Load())
			return
		}
	}
}
