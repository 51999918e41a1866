package cli

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// timeoutContext ends when its timer fires or its parent ends. [PauseTimeout] stops the timer.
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

// WithTimeout works like [context.WithTimeout], but returns a context whose timeout [PauseTimeout] can stop. A command
// pauses it while it waits for a compiler, runs a validator, or walks a subtree.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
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

// PauseTimeout stops the timeout of a context from [WithTimeout] until the caller calls resume. The timeout then starts
// again at its full length. Pauses may be nested.
func PauseTimeout(ctx context.Context) (resume func()) {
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

// RunStep calls one step of a long command, and gives that step the full timeout. The caller has paused the command's
// timeout.
func RunStep(ctx context.Context, step func(ctx context.Context) error) error {
	if t, ok := ctx.Value(timeoutKey{}).(*timeoutContext); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.timeout)
		defer cancel()
	}
	return step(ctx)
}

// NodeReader reads nodes for a command that has paused its timeout. It limits the time of each read instead.
type NodeReader struct {
	*client.Client
	Timeout time.Duration
}

// Get returns the data of a node.
func (r NodeReader) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.Client.Get(ctx, path)
}

// Children returns the names of a node's children.
func (r NodeReader) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.Client.Children(ctx, path)
}

// GetACL returns the ACL of a node.
func (r NodeReader) GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.Client.GetACL(ctx, path)
}
