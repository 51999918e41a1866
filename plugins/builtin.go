package plugins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

var errNotRunning = errors.New("the frontend is not running")

// builtin runs a frontend in this process. Like a new process, each call of Serve has a new frontend.
type builtin struct {
	name    string
	log     *slog.Logger
	create  func(*slog.Logger) sdk.Frontend
	traffic traffic
	current atomic.Pointer[run] // nil while none serves

	mu       sync.Mutex // guards settings, and is held while a frontend gets them
	settings []byte
}

// run is one life of a built-in frontend.
type run struct {
	sdk.Frontend
	since time.Time
}

// Name implements sdk.Frontend.
func (b *builtin) Name() string { return b.name }

// Serve implements sdk.Frontend. It returns a panic of the frontend's Serve as an error. However the frontend ends,
// Serve cancels its context and closes its sessions, whose pings would otherwise keep its locks from the next one.
func (b *builtin) Serve(ctx context.Context, host sdk.Host) (err error) {
	defer b.traffic.closeSessions()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer func() {
		if cause := recover(); cause != nil {
			b.log.Error("a frontend has crashed", "panic", cause, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", cause)
		}
		if b.current.Store(nil); err != nil {
			err = fmt.Errorf("plugin %s: %w", b.name, err)
		}
	}()
	frontend, err := b.begin()
	if err != nil {
		return fmt.Errorf("config: %w", err)
	}
	return frontend.Serve(ctx, host)
}

func (b *builtin) begin() (sdk.Frontend, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	frontend := b.create(b.log)
	if configurer, ok := frontend.(sdk.Configurer); ok {
		if err := configurer.Configure(b.settings); err != nil {
			return nil, err
		}
	}
	b.current.Store(&run{frontend, time.Now()})
	return frontend, nil
}

// frontend returns the frontend that serves, or nil.
func (b *builtin) frontend() sdk.Frontend {
	if r := b.current.Load(); r != nil {
		return r.Frontend
	}
	return nil
}

// Reconfigure works like plugin.Client.Reconfigure.
func (b *builtin) Reconfigure(_ context.Context, settings []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if frontend, ok := b.frontend().(interface{ Reconfigure([]byte) error }); ok {
		if err := frontend.Reconfigure(settings); err != nil {
			return fmt.Errorf("config: %w", err)
		}
	}
	b.settings = settings
	return nil
}

// Ready implements sdk.Readier.
func (b *builtin) Ready() (where string, err error) {
	if frontend := b.frontend(); frontend != nil {
		return ready(frontend)
	}
	return "", errNotRunning
}

// Warning implements sdk.Warner.
func (b *builtin) Warning() string {
	if warner, ok := b.frontend().(sdk.Warner); ok {
		return warner.Warning()
	}
	return ""
}

// Metrics implements sdk.Meter.
func (b *builtin) Metrics() []sdk.Metric {
	if meter, ok := b.frontend().(sdk.Meter); ok {
		return meter.Metrics()
	}
	return nil
}

// Usage works like plugin.Client.Usage. The frontend has no process, and no bytes cross a border.
func (b *builtin) Usage() plugin.Usage {
	usage := b.traffic.usage()
	if r := b.current.Load(); r != nil {
		usage.Since = r.since
	}
	return usage
}
