package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// patience is the context of a command. It ends when the time of --timeout is over. That time does not pass while the
// command waits for a compiler, lets a module judge, or works through a subtree: see hold.
type patience struct {
	context.Context // of the program
	timeout         time.Duration
	timer           *time.Timer
	done            chan struct{}

	mu    sync.Mutex // guards err and holds
	holds int        // the timer stands still while there are any
	err   error      // set before done is closed
}

type patienceKey struct{}

// newPatience returns the context, and a function that ends it.
func newPatience(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	p := &patience{Context: parent, timeout: timeout, done: make(chan struct{})}
	p.timer = time.AfterFunc(timeout, func() { p.end(context.DeadlineExceeded) })
	forget := context.AfterFunc(parent, func() { p.end(parent.Err()) })
	return p, func() {
		p.timer.Stop()
		forget()
		p.end(context.Canceled)
	}
}

func (p *patience) end(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
		close(p.done)
	}
}

// Done implements context.Context.
func (p *patience) Done() <-chan struct{} { return p.done }

// Err implements context.Context.
func (p *patience) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// Value implements context.Context.
func (p *patience) Value(key any) any {
	if key == (patienceKey{}) {
		return p
	}
	return p.Context.Value(key)
}

// hold stops the time of a command until release is called. Then the command has all of it again. Holds may be nested.
func hold(ctx context.Context) (release func()) {
	p, ok := ctx.Value(patienceKey{}).(*patience)
	if !ok {
		return func() {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.holds++
	p.timer.Stop()
	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.holds--; p.holds == 0 {
			p.timer.Reset(p.timeout)
		}
	})
}

// inTime gives one step of a long command the whole time of --timeout. The caller holds the time of the command.
func inTime(ctx context.Context, step func(ctx context.Context) error) error {
	if p, ok := ctx.Value(patienceKey{}).(*patience); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.timeout)
		defer cancel()
	}
	return step(ctx)
}

// compileTime is how long a command waits until a server has compiled a module. The server gives up before.
const compileTime = 11 * time.Minute

// whileCompiling is the context of a request for which the server compiles a module.
func whileCompiling(ctx context.Context) (context.Context, context.CancelFunc) {
	release := hold(ctx)
	ctx, cancel := context.WithTimeout(ctx, compileTime)
	return ctx, func() {
		cancel()
		release()
	}
}

// maxRepeats is how often a change is made again after the connection was lost.
const maxRepeats = 5

// repeat makes a change again when the connection was lost before the answer, as it is when the cluster gets another leader.
// The change must have the same result when it is made twice.
func repeat(ctx context.Context, change func() error) (err error) {
	for range maxRepeats {
		if err = change(); !errors.Is(err, sdk.CodeConnectionLoss) || ctx.Err() != nil {
			return err
		}
	}
	return err
}

// nodeSource reads nodes for a command whose time does not pass. Each answer must come within the time-out.
type nodeSource struct {
	*client.Client
	timeout time.Duration
}

// Get implements rehearse.Source.
func (s nodeSource) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Client.Get(ctx, path)
}

// Children implements rehearse.Source.
func (s nodeSource) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Client.Children(ctx, path)
}

// GetACL implements rehearse.Source.
func (s nodeSource) GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Client.GetACL(ctx, path)
}
