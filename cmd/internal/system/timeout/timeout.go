// Package timeout implements --timeout as a timer that a command can pause, for example while it walks a large subtree.
// The timer travels in a context. Without one, as in a server, [Pause], [Step] and [Renew] set no limit.
package timeout

import (
	"context"
	"sync"
	"time"
)

// timeoutContext ends when its timer fires or its parent ends. [Pause] stops the timer.
type timeoutContext struct {
	context.Context // the parent
	timeout         time.Duration
	timer           *time.Timer
	done            chan struct{}

	mu     sync.Mutex // guards pauses and err
	pauses int        // the timer is stopped while this is above 0
	err    error      // set before done is closed
}

type timeoutKey struct{}

// With works like [context.WithTimeout], but returns a context whose timeout [Pause] can stop. A command
// pauses it while it waits for a compiler, runs a validator, or walks a subtree.
func With(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	t := &timeoutContext{Context: parent, timeout: timeout, done: make(chan struct{})}
	t.timer = time.AfterFunc(timeout, func() { t.cancel(context.DeadlineExceeded) })
	detach := context.AfterFunc(parent, func() { t.cancel(parent.Err()) })
	return t, func() {
		t.timer.Stop()
		detach()
		t.cancel(context.Canceled)
	}
}

func (t *timeoutContext) cancel(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		t.err = err
		close(t.done)
	}
}

// Done implements context.Context.
func (t *timeoutContext) Done() <-chan struct{} { return t.done }

// Err implements context.Context.
func (t *timeoutContext) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// Value implements context.Context.
func (t *timeoutContext) Value(key any) any {
	if key == (timeoutKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// Pause stops the timeout of a context from [With] until the caller calls resume. The timeout then starts
// again at its full length. Pauses may be nested.
func Pause(ctx context.Context) (resume func()) {
	t, ok := ctx.Value(timeoutKey{}).(*timeoutContext)
	if !ok {
		return func() {}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pauses++
	t.timer.Stop()
	return sync.OnceFunc(func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.pauses--; t.pauses == 0 {
			t.timer.Reset(t.timeout)
		}
	})
}

// Step calls one step of a long command, and gives that step the full timeout. The caller has paused the command's
// timeout.
func Step(ctx context.Context, step func(ctx context.Context) error) error {
	if t, ok := ctx.Value(timeoutKey{}).(*timeoutContext); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.timeout)
		defer cancel()
	}
	return step(ctx)
}

// Renew returns a context with a second timer of the same length, which runs although the caller has paused the first.
func Renew(ctx context.Context) (context.Context, context.CancelFunc) {
	if t, ok := ctx.Value(timeoutKey{}).(*timeoutContext); ok {
		return With(ctx, t.timeout)
	}
	return ctx, func() {}
}
