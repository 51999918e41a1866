package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

var errStopped = errors.New("the server has stopped")

// Embedded is a server in the process of another program. It changes no setting of that process, and runs NATS in it.
type Embedded struct {
	cancel  context.CancelFunc
	reloads chan chan error // each request takes its result

	ready     chan struct{} // closed when the server serves; host and directory are set before
	host      sdk.Host
	directory directory

	done    chan struct{} // closed when Run has returned; err and awaited are set before
	err     error
	awaited string // what the start has waited for last
}

// Start calls Run in a goroutine, which Stop ends. It returns when the core and all frontends serve. ctx limits only that
// wait. The server prints no banner, and opts.Log may be nil.
func Start(ctx context.Context, cfg config.Config, opts Options) (*Embedded, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	e := &Embedded{
		cancel: cancel, reloads: make(chan chan error), ready: make(chan struct{}), done: make(chan struct{}),
		awaited: "its data, or the cluster that it joins",
	}
	opts.embedded, opts.Out = e, io.Discard
	if opts.Log == nil {
		opts.Log = io.Discard
	}
	go func() {
		defer close(e.done)
		defer cancel()
		e.err = Run(life, cfg, opts)
	}()
	select {
	case <-e.ready:
		return e, nil
	case <-e.done:
		return nil, cmp.Or(e.err, errStopped)
	case <-ctx.Done():
		_ = e.Stop() // ctx is the cause
		return nil, fmt.Errorf("the server was waiting for %s: %w", e.awaited, context.Cause(ctx))
	}
}

// attend is a task of the server. It tells Start when the server serves, and then carries out the program's reloads.
func (e *Embedded) attend(ctx context.Context, host sdk.Host, d directory, r *reloader) error {
	e.host, e.directory = host, d
	if err := awaitServing(ctx, host, r.supervisor, func(what string) { e.awaited = what }); err != nil || ctx.Err() != nil {
		return err
	}
	close(e.ready)
	for {
		select {
		case result := <-e.reloads:
			result <- r.reload(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// awaitServing waits until the core and all supervised frontends serve, or ctx ends. It tells awaits what it waits for. It
// returns the error of a frontend that ends while the core serves.
func awaitServing(ctx context.Context, host sdk.Host, supervisor *plugins.Supervisor, awaits func(what string)) (err error) {
	awaits("a leader and a majority of the members")
	if !poll(ctx, func() bool { status, _ := host.Status(ctx); return status.Serving }) {
		return nil
	}
	select {
	case <-supervisor.Started():
	case <-ctx.Done():
		return nil
	}
	restarts := make(map[string]int)
	for _, p := range supervisor.Status() {
		restarts[p.Name] = p.Restarts
	}
	poll(ctx, func() bool {
		all := true
		for _, p := range supervisor.Status() {
			if p.State == plugins.Running || ctx.Err() != nil {
				continue
			}
			if p.State != plugins.Starting && p.Restarts > restarts[p.Name] {
				err = fmt.Errorf("frontend %s does not start: %s", p.Name, shortLine(strings.TrimPrefix(p.LastError, "plugin "+p.Name+": ")))
				return true
			}
			all = false
			awaits(fmt.Sprintf("frontend %s (%s)", p.Name, describePlugin(p)))
		}
		return all
	})
	return err
}

// Addresses returns where the server listens.
func (e *Embedded) Addresses() Addresses { return e.directory.addresses() }

// FrontendAddress returns where a supervised frontend listens, or "".
func (e *Embedded) FrontendAddress(name string) string { return e.directory.pluginURL(name) }

// Host returns the core.
func (e *Embedded) Host() sdk.Host { return e.host }

// Reload does what SIGHUP does, and returns nil if all of the configuration is in force.
func (e *Embedded) Reload() error {
	result := make(chan error, 1)
	select {
	case e.reloads <- result:
		return <-result
	case <-e.done:
		return errStopped
	}
}

// Done returns a channel that is closed when the server has stopped.
func (e *Embedded) Done() <-chan struct{} { return e.done }

// Stop ends the server, and returns the result of Run. It may be called again.
func (e *Embedded) Stop() error {
	e.cancel()
	<-e.done
	return e.err
}
