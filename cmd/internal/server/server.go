package server

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/plugins"
)

// Options has what a server needs from its program, beside the configuration.
type Options struct {
	Out     io.Writer // receives the banner with the server's addresses
	Log     io.Writer // receives the log
	Version string    // the program's version, which the four-letter words report
	Built   time.Time // the time of the program's revision, or zero if it is unknown

	// Reload reads the configuration again, for "grove frontend reload". Nil: the configuration never changes.
	Reload func() (config.Config, error)
}

// Run runs a server until ctx is canceled, and then returns nil. It returns an error if the server cannot start, if a
// built-in frontend fails, or if the core needs a restart. It closes everything that it opened before it returns.
func Run(ctx context.Context, cfg config.Config, opts Options) error {
	log := newLogger(cfg.Log, opts.Log)
	warnAboutNames(&cfg, log)
	var err error
	if cfg.Super, err = cfg.Superusers(); err != nil {
		return err
	}

	// The ports come first: if one is in use, the server exits before it changes anything on disk.
	ports, err := listen(ctx, cfg.Listen, log)
	if err != nil {
		return err
	}
	defer ports.close()

	memory := newMemoryBudget(cfg.MemoryLimit, cfg.NATS.Enabled, log)
	pacer := gcpacer.Start(ctx, memory.watcher)
	defer pacer.Stop()

	meters := metrics.New()
	supervisor := plugins.New(log, meters.Registry)
	control := &pluginControl{supervisor: supervisor}
	serving, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	backend, err := openBackend(ctx, &cfg, backendOptions{
		ports: ports, memory: memory, pacer: pacer, metrics: meters, log: log, exit: stop, plugins: control,
	})
	if err != nil {
		return err
	}
	defer backend.close()

	specs, err := pluginSpecs(&cfg, backend.relay, memory.watcher.NATSLimit())
	if err != nil {
		return err
	}
	control.readSpecs.Store(new(func() ([]plugins.Spec, error) { return reloadSpecs(&cfg, specs, opts.Reload) }))

	builtin, err := newFrontends(&cfg, frontendOptions{
		node: backend.node, ports: ports, metrics: meters, log: log,
		pluginStates: supervisor.Status, version: opts.Version, built: opts.Built,
	})
	if err != nil {
		return err
	}
	meters.Observe(backend.node, memory.watcher, builtin.commands)

	banner := banner{out: opts.Out, ports: ports, host: backend.node, pluginStates: supervisor.Status, pluginCount: len(specs)}
	return runAll(serving, append(builtin.tasks(backend.node),
		func(ctx context.Context) error { return supervisor.Run(ctx, backend.node, specs) },
		func(ctx context.Context) error { banner.print(ctx, &cfg); return nil },
	))
}

// A task runs until its work is done or ctx ends. An error stops the server.
type task func(ctx context.Context) error

// runAll runs each task in a goroutine and waits for all of them. The first error cancels the other tasks. runAll returns
// that error or the cause of ctx, but nil if ctx was merely canceled.
func runAll(ctx context.Context, tasks []task) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	for _, run := range tasks {
		running.Go(func() {
			if err := run(ctx); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}
