//go:build slow

package subscribers

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

var rateFlag = flag.Int("rate", 10, "changes a second")

// writer creates /events/0, /events/1 and so on.
type writer struct {
	cluster *cluster
	target  target
	written atomic.Int64 // the number of events that exist
	pauses  pauseMeter
	stop    func() // returns when no write is on its way
}

// start writes until stop is called.
func (w *writer) start() {
	ctx, cancel := context.WithCancel(w.cluster.t.Context())
	var running sync.WaitGroup
	w.stop = func() { cancel(); running.Wait() }
	w.cluster.t.Cleanup(w.stop)
	running.Go(func() {
		tick := time.NewTicker(time.Second / time.Duration(*rateFlag))
		defer tick.Stop()
		defer w.target.close()
		for unsure := false; (ctx.Err() == nil || unsure) && w.cluster.t.Context().Err() == nil; <-tick.C {
			if unsure = w.target.write(w.written.Load()) != nil; !unsure {
				w.written.Add(1)
				w.pauses.progress()
			}
		}
	})
}

// target takes the events of a writer.
type target interface {
	write(event int64) error // connects if need be, and stores the event unless it exists
	close()
}

// tree stores the events as nodes of Grove.
type tree struct {
	cluster *cluster
	session *client.Client
}

func (t *tree) write(event int64) (err error) {
	ctx, cancel := context.WithTimeout(t.cluster.t.Context(), 2*time.Second)
	defer cancel()
	if t.session == nil {
		if t.session, err = client.Dial(ctx, client.Config{Servers: t.cluster.addresses(clientsOf)}); err != nil {
			return err
		}
	}
	_, err = t.session.CreateParents(ctx, fmt.Sprint("/events/", event), nil, sdk.ModePersistent, sdk.OpenACL())
	if err == nil || errors.Is(err, sdk.CodeNodeExists) {
		return nil
	}
	go t.session.Close() // ends when the session does
	t.session = nil
	return err
}

func (t *tree) close() {
	if t.session != nil {
		_ = t.session.Close()
		t.session = nil
	}
}

// await waits until so many more events exist.
func (w *writer) await(more int64) {
	want := w.written.Load() + more
	until(w.cluster.t, func() error {
		if n := w.written.Load(); n < want {
			return fmt.Errorf("%d of %d events are written", n, want)
		}
		return nil
	})
}

// pauseMeter measures the longest time without progress.
type pauseMeter struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

func (p *pauseMeter) progress() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest, p.last = max(p.longest, time.Since(p.last)), time.Now()
}

// take returns the longest pause since its last call.
func (p *pauseMeter) take() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest := p.longest
	p.longest, p.last = 0, time.Now()
	return longest
}
