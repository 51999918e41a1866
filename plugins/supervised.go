package plugins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// supervised is one plugin under supervision. One goroutine at a time calls start, halt and await.
type supervised struct {
	spec     Spec
	frontend sdk.Frontend
	secrets  secrets
	log      *slog.Logger
	port     port
	halt     func() // ends the goroutine of the last start, and waits for it

	mu       sync.Mutex // guards what follows
	running  bool       // Serve has been called and has not returned
	since    time.Time  // of that call
	stopped  bool
	starts   int
	failures int // since the last call of start
	crashes  int // runs in a row that ended before they had settled
	last     error
	killed   kill   // since the last call of start
	slots    *slots // of the last start; nil for a built-in frontend
}

// start runs the plugin in a goroutine, until ctx ends or halt is called.
func (p *supervised) start(ctx context.Context, host sdk.Host) {
	p.mu.Lock()
	p.stopped, p.failures, p.crashes = false, 0, 0
	p.killed = kill{}
	if p.spec.Builtin == nil {
		p.slots = newSlots(maxSlots)
	}
	slots := p.slots
	p.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	p.halt = func() { cancel(); running.Wait() }
	limited := p.spec.limit(host)
	limited.slots, limited.strangers.log = slots, p.log.With("plugin", p.spec.Name)
	if b, ok := p.frontend.(*builtin); ok {
		limited.traffic = &b.traffic
	}
	running.Go(func() { p.keep(ctx, limited) })
}

// keep serves the plugin again and again until ctx ends.
func (p *supervised) keep(ctx context.Context, host *limited) {
	defer p.noteStop()
	var pause backoff
	for {
		began := p.noteStart()
		var err error
		p.holdPort(func() { err = host.prepareKeyRoots(ctx) })
		if err == nil {
			err = p.serve(ctx, host)
		}
		if ctx.Err() != nil {
			return
		}
		wait := pause.next(time.Since(began))
		err = p.noteEnd(err)
		p.log.Warn("plugin ended", "plugin", p.spec.Name, "error", err, "restart_in", wait)
		p.holdPort(func() { awaitRestart(ctx, host.Host, wait) })
		if ctx.Err() != nil {
			return
		}
	}
}

// awaitRestart waits for a time, or until the end of an outage that it sees meanwhile. A plugin that ends with its feed
// would otherwise be in a crash loop, and return long after its member.
func awaitRestart(ctx context.Context, host sdk.Host, wait time.Duration) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	outage, err := host.AwaitOutage(waiting, sdk.NoOutage)
	for err == nil && outage != sdk.OutageStarting {
		if outage == sdk.NoOutage {
			return
		}
		outage, err = host.AwaitOutage(ctx, outage)
	}
	<-waiting.Done()
}

func (p *supervised) noteStart() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.starts++
	p.running, p.since = true, time.Now()
	return p.since
}

// noteEnd records why a run has ended, and returns that without secrets.
func (p *supervised) noteEnd(err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		err = errors.New("it ended without an error")
	}
	p.running, p.last = false, p.killed.cause(p.starts, p.secrets.hideError(err))
	p.failures++
	if p.crashes++; time.Since(p.since) >= settled {
		p.crashes = 0
	}
	return p.last
}

func (p *supervised) noteStop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.stopped = false, true
}

// loops reports whether the plugin is in a crash loop, which lasts until a run has settled. The caller holds mu.
func (p *supervised) loops() bool {
	return p.crashes >= loopEnds && !p.stopped && (!p.running || time.Since(p.since) < settled)
}

const (
	readyTimeout = 30 * time.Second // for a plugin to serve after a restart or a reload
	trialTime    = time.Second      // for which it must then run: one without sdk.Readier is ready before it listens
	awaitStep    = 20 * time.Millisecond
)

// await returns nil when the plugin has served for trialTime after start, and an error if it ends or takes too long.
func (p *supervised) await(ctx context.Context) error {
	tick := time.NewTicker(awaitStep)
	defer tick.Stop()
	for waited, served := time.Duration(0), time.Duration(0); served < trialTime; waited += awaitStep {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errStopping
		}
		switch state := p.state(); {
		case p.failure() != nil:
			return p.failure()
		case state.State == Running:
			served += awaitStep
		case waited >= readyTimeout:
			return fmt.Errorf("it does not serve within %v: %s", readyTimeout, state.LastError)
		}
	}
	return nil
}

// failure returns why the plugin has ended since the last call of start, or nil if it has not.
func (p *supervised) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failures == 0 {
		return nil
	}
	return p.last
}

// continueCount adds the starts of the plugin that p replaces, which has been halted.
func (p *supervised) continueCount(old *supervised) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.starts = old.starts
}
