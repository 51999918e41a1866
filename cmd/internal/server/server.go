package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/cmd/internal/access/recovery"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/admission"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/cmd/internal/server/reloadsocket"
	"github.com/grove-coordination/grove/cmd/internal/system/spool"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// Options has what a server needs from its program, beside the configuration.
type Options struct {
	Out     io.Writer // receives the banner with the server's addresses
	Log     io.Writer // receives the log
	Version string    // the program's version, which the four-letter words report
	Built   time.Time // the time of the program's revision, or zero if it is unknown

	// JSON replaces the banner with one line of JSON for a program.
	JSON bool

	// Now returns the time of the core's wall clock. Nil: time.Now.
	Now func() time.Time

	// OwnsProcess says that the server is all that its process does. What libraries log then goes to Log too.
	OwnsProcess bool

	// Reload reads the configuration again, for Hangups and "grove frontend reload". Nil: the keys never change.
	Reload func() (config.Config, error)
	// Hangups makes the server reload at each signal. Its buffer keeps a signal until the server has started.
	Hangups <-chan os.Signal
	// ReloadSocket is the path of a socket at which "grove reload" asks for a reload; "" for none.
	ReloadSocket string
	// ReadySocket is the path of a socket at which "grove ready --local" asks whether the server serves; "" for none.
	ReadySocket string
	// ConfigFile is the file from which the configuration comes; "" for none. Frontends cannot read it.
	ConfigFile string
	// VotersFile is the result of config.LastVotersFile.
	VotersFile string

	// Frontends are the program's own frontends.
	Frontends []OwnFrontend

	embedded *Embedded // set by Start; nil if the server may change the settings of its process, and run its executable as a frontend
}

// Run runs a server until ctx is canceled, and then returns nil. It returns an error if the server cannot start, if a
// built-in frontend fails, or if the core needs a restart. It closes everything that it opened before it returns.
//
// The server never waits for Out or Log. If one of them is blocked, a write to it may still be under way after Run.
func Run(ctx context.Context, cfg config.Config, opts Options) error {
	level := new(slog.LevelVar)
	out, logOut := spool.New(opts.Out, nil), spoolLog(cfg.Log, opts.Log)
	defer logOut.Close()
	defer out.Close()
	log := newLogger(cfg.Log, level, logOut)
	if opts.OwnsProcess {
		captureLibraries(log)
	}
	warnAboutNames(&cfg, log)
	if opts.Reload == nil {
		opts.Reload = func() (config.Config, error) { return cfg, nil }
	}
	socket, err := reloadsocket.ListenWithToken(opts.ReloadSocket)
	if err != nil {
		log.Warn("'grove reload' cannot reach this server, but SIGHUP can", "error", err)
	} else if socket != nil {
		defer socket.Close()
	}
	in, err := readInputs(ctx, &cfg, nil, log)
	if err != nil {
		return err
	}
	known, providers, keys := credentials.NewStore(in.credentials), openid.New(in.providers, log), in.keys
	guard := newLoginGuard(known, log)

	// The ports come first: if one is in use, the server exits before it changes anything on disk.
	ports, err := listen(ctx, cfg.Listen, cfg.DataDir, log)
	if err != nil {
		return err
	}
	defer ports.close()
	ports.admission = admission.New(cfg.Cluster.ElectionTimeout)
	ports.secureAdmin(cfg.TLS, known)
	var opened atomic.Pointer[core.Node] // a member that joins waits for its peers before the core opens
	watching, endWatch := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer endWatch()
	watcher.Go(func() {
		warnOfLoopback(watching, ports.peer.Addr(), func() []string { return memberAddresses(watching, &cfg, opened.Load()) }, log)
	})

	memory, pacer := manageProcess(ctx, &cfg, opts.embedded != nil, log)
	defer pacer.Stop()

	meters := metrics.New()
	supervisor := plugins.New(log, meters.Registry)
	control := &pluginControl{supervisor: supervisor}
	checkup := &checkup{keyID: keys.KeyID()}
	serving, stop := context.WithCancelCause(context.WithoutCancel(ctx)) // see stopAfter
	defer stop(nil)
	backend, err := openBackend(ctx, &cfg, backendOptions{
		ports: ports, memory: memory, pacer: pacer, metrics: meters, log: log, exit: stop, plugins: control, credentials: known,
		vitals: checkup.reporter.Encode, keys: keys, damagedModules: &checkup.modules, logins: guard, providers: providers,
		firstAdmin: in.firstAdmin, now: opts.Now, votersFile: opts.VotersFile,
	})
	if err != nil {
		return err
	}
	defer backend.close()
	opened.Store(backend.node)
	memory.clients, memory.admission = backend.node.ClientBudget(), ports.admission

	specs, err := pluginSpecs(&cfg, backend.relay, keys, memory.watcher.NATSLimit(), memory)
	if err != nil {
		return err
	}
	specs, err = withOwnFrontends(specs, opts.Frontends, &cfg)
	if err != nil {
		return err
	}
	sandboxes := sandboxes{initial: &cfg, inForce: &checkup.config, opts: &opts, ports: ports}
	sandboxes.addTo(specs, &cfg)
	natsProfiles := backend.relay
	if opts.embedded != nil {
		embedNATS(specs)
		natsProfiles = nil
	}
	consumers := backend.natsConsumers()
	meters.Registry.MustRegister(followEtcd(specs))
	specsOf := func(now *config.Config) ([]plugins.Spec, error) {
		next, err := reloadSpecs(&cfg, specs, now, memory)
		if err == nil {
			sandboxes.addTo(next, now)
		}
		return next, err
	}
	control.readSpecs.Store(new(func() ([]plugins.Spec, func(), error) {
		now, err := opts.Reload()
		if err != nil {
			return nil, nil, err
		}
		next, err := specsOf(&now)
		return next, func() { checkup.noteFrontends(now.Frontends) }, err
	}))

	startup := newStartup(specs, log)
	frontGuard := frontendGuard{guard, backend.node}
	builtin := newFrontends(&cfg, frontendOptions{
		node: backend.node, ports: ports, metrics: meters, log: log, credentials: known, logins: frontGuard, startup: startup,
		pluginStates: supervisor.Status, pluginMetrics: supervisor.Reported, version: opts.Version, built: opts.Built,
		checkup: checkup, logs: logStates(logOut, backend.audit), providers: providers, consumers: consumers, natsProfiles: natsProfiles,
	})
	meters.Observe(backend.node, memory.watcher, builtin.commands)
	meters.ObserveLogins(guard, supervisor.Reported)
	reloader := &reloader{
		node: backend.node, running: cfg, load: opts.Reload, log: log, level: level, metrics: meters.Reloads,
		credentials: known, frontends: builtin, audit: backend.audit, supervisor: supervisor, specsOf: specsOf, relay: backend.relay,
		checkup: checkup, turn: &control.turn, memory: memory, etcd: settingsOf(specs, config.EtcdName), keys: keys,
		providers: providers,
	}

	banner := banner{out: out, ports: ports, host: backend.node, acl: backend.node.ACL, pluginStates: supervisor.Status, pluginCount: len(specs)}
	return runAll(serving, append(builtin.tasks(backend.node),
		func(ctx context.Context) error {
			return supervisor.Run(ctx, pluginHost{backend.node, frontGuard}, specs)
		},
		func(ctx context.Context) error { return reloader.run(ctx, opts.Hangups, socket) },
		startup.watch(supervisor, backend.node),
		memory.restartLeaking(supervisor, cfg.NATS.Enabled),
		stopAfter(ctx, backend.node, builtin, stop),
		func(ctx context.Context) error {
			if consumers != nil {
				consumers.SendAccounts(ctx, backend.node, func() []sdk.Metric { return supervisor.Reported()[natsName] })
			}
			return nil
		},
		answerProbes(opts.ReadySocket, backend.node, log),
		func(ctx context.Context) error { providers.Run(ctx); return nil },
		func(ctx context.Context) error { ports.admission.Run(ctx); return nil },
		func(ctx context.Context) error { recovery.Serve(ctx, cfg.DataDir, backend.node, log); return nil },
		func(ctx context.Context) error {
			addresses := directory{&cfg, ports, supervisor.Status}
			switch {
			case opts.embedded != nil:
				return opts.embedded.attend(ctx, pluginHost{backend.node, frontGuard}, addresses, reloader)
			case opts.JSON:
				addresses.printJSON(ctx, out, backend.node, supervisor)
			default:
				banner.print(ctx, &cfg)
			}
			return nil
		},
	))
}

// stopAfter returns the task that calls stop when asked has ended. A member first sheds a crowd of clients, and a pod helps
// to finish a scale-down. If that removes it, it keeps running while its clients move and its NATS server hands over.
func stopAfter(asked context.Context, node *core.Node, builtin *frontends, stop context.CancelCauseFunc) task {
	return func(ctx context.Context) error {
		select {
		case <-ctx.Done():
			return nil
		case <-asked.Done():
		}
		builtin.shed(ctx, node)
		if node.PrepareStop(ctx) {
			select {
			case <-ctx.Done():
			case <-time.After(leaveTime):
			}
		}
		stop(context.Cause(asked))
		return nil
	}
}

// answerProbes returns the task that serves Options.ReadySocket.
func answerProbes(path string, node *core.Node, log *slog.Logger) task {
	return func(ctx context.Context) error {
		socket, err := reloadsocket.Listen(path)
		if err != nil {
			log.Warn("'grove ready --local' has to ask the admin port", "error", err)
		} else if socket != nil {
			reloadsocket.Serve(ctx, socket, func(ctx context.Context) error {
				if status, _ := node.Status(ctx); !status.Serving { // the core returns its own status without an error
					return errors.New(status.Why)
				}
				return nil
			})
		}
		return nil
	}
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
