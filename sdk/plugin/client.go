package plugin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	goplugin "github.com/hashicorp/go-plugin"
	"github.com/hashicorp/go-plugin/runner"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// Command says how a plugin is started.
type Command struct {
	Name     string // of the frontend here; the plugin's own name may be another
	Path     string // of the executable, looked up in PATH if it has no slash
	Args     []string
	Env      []string     // more environment variables, each as NAME=VALUE
	Settings []byte       // handed to the frontend's Configure: a JSON object, nil for none
	SHA256   []byte       // what the executable must have, nil for anything
	Log      *slog.Logger // nil for the default
	Folder   string       // for the socket, if the system has no folder for temporary files; "" for none

	// Sandbox restricts each process; nil for none.
	Sandbox Sandbox

	// HealthTimeout is how long the process may take to answer a health check; 0 means 2 s. Three failures in a row end it.
	HealthTimeout time.Duration

	// Socket returns the listening socket that a process inherits for its [Listener]; nil for none. Serve calls it before each
	// start, and does not close the file. It needs a Unix system.
	Socket func() (*os.File, error)
	// Certificate returns the certificate for a TLS handshake on that socket; nil for no TLS. The key stays in this process.
	Certificate func() *tls.Certificate
}

// Client is the host's end of a plugin: a frontend whose Serve runs a process. Serve may be called again after it
// has returned, and starts a new process each time.
type Client struct {
	command Command
	log     *slog.Logger

	traffic traffic
	monitor monitor
	kept    atomic.Pointer[os.File] // see KeepProgram

	started  atomic.Pointer[programFile] // at the last start
	rejected atomic.Pointer[programFile] // see RejectProgram

	atHandshake, atConfigure atomic.Pointer[resources] // of the last process, after these steps

	settings liveSettings

	mu      sync.Mutex // guards what follows
	where   string
	not     error     // why the plugin is not ready
	process *process  // while one runs
	since   time.Time // it does
	border  *border   // while the stream is open
}

var (
	_ sdk.Frontend = (*Client)(nil)
	_ sdk.Readier  = (*Client)(nil)
	_ sdk.Warner   = (*Client)(nil)
	_ sdk.Meter    = (*Client)(nil)
)

var errNotRunning = errors.New("plugin is not running")

var errGone = errors.New("process is gone")

// errDrained is how a stream ends whose frontend was drained. Who did not ask for that reads the text.
var errDrained = errors.New("something other than this server has stopped the frontend, for example with SIGTERM")

// New returns a frontend that starts the command when it is served.
func New(command Command) *Client {
	log := command.Log
	if log == nil {
		log = slog.Default()
	}
	return &Client{command: command, settings: liveSettings{current: command.Settings}, log: log.With("plugin", command.Name), not: errNotRunning}
}

// Name implements sdk.Frontend.
func (c *Client) Name() string { return c.command.Name }

// Ready implements sdk.Readier: it says what the plugin's own frontend has said last.
func (c *Client) Ready() (where string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.where, c.not
}

// Warning implements sdk.Warner: it returns the latest warning of the running process.
func (c *Client) Warning() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.border == nil {
		return ""
	}
	warning, _ := c.border.warning.Load().(string)
	return cmp.Or(c.monitor.report().warning, warning)
}

// Metrics implements sdk.Meter: it returns the latest metrics of the running process. They must not be changed.
func (c *Client) Metrics() []sdk.Metric { return c.monitor.report().metrics }

func (c *Client) tell(where string, not error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.where, c.not = where, not
}

// Serve starts the plugin, gives it its settings and serves it until ctx ends; then it lets the frontend close what
// it has opened, and stops the process. When Serve returns, the process and everything it had started or opened is
// gone. The error says why the plugin could not be started, or what it died of.
func (c *Client) Serve(ctx context.Context, host sdk.Host) error {
	c.tell("", errors.New("plugin is starting"))
	defer c.tell("", errNotRunning)
	err := c.serve(ctx, host)
	switch {
	case err == nil || errors.Is(err, errDrained) && ctx.Err() != nil:
		return nil
	case ctx.Err() != nil:
		c.log.Warn("plugin did not end in order", "error", err)
		return nil
	}
	return fmt.Errorf("plugin %s: %w", c.command.Name, c.withSandboxRemedy(err))
}

func (c *Client) serve(ctx context.Context, host sdk.Host) (err error) {
	command := c.nextCommand()
	c.started.Store(identifyProgram(command.Path))
	running, err := launch(ctx, command, c.log)
	if err != nil {
		return err
	}
	c.began(running.process)
	defer c.began(nil)
	defer func() { err = running.stopAfter(err) }()
	defer c.settings.disconnect()
	c.atHandshake.Store(running.resources())
	if err := c.configureRunning(ctx, running.rpc); err != nil {
		return err
	}
	c.atConfigure.Store(running.resources())
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go running.process.watchSandbox(ctx, end)
	err = c.attach(ctx, running, host)
	if cause := context.Cause(ctx); errors.Is(cause, errOutdated) {
		return cause
	}
	return err
}

func (c *Client) configure(ctx context.Context, rpc pluginpb.FrontendClient, settings []byte) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	about, err := rpc.Describe(ctx, &pluginpb.DescribeRequest{})
	if err != nil {
		return fmt.Errorf("describe: %w", plain(err))
	}
	if _, err := rpc.Configure(ctx, &pluginpb.ConfigureRequest{Settings: settings}); err != nil {
		return fmt.Errorf("config: %w", plain(err))
	}
	c.log.Debug("plugin configured", "frontend", about.GetName())
	return nil
}

// attach opens the stream and serves it. The stream outlives ctx by the time the plugin needs to drain.
func (c *Client) attach(ctx context.Context, running *running, host sdk.Host) error {
	var monitoring sync.WaitGroup
	defer monitoring.Wait() // so that no report of this process outlives it
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	stream, err := running.rpc.Attach(life)
	if err != nil {
		return fmt.Errorf("attach: %w", plain(err))
	}
	defer context.AfterFunc(ctx, func() { running.drain(life, end) })()
	go running.watchHealth(life, end, cmp.Or(c.command.HealthTimeout, healthTimeout))
	monitoring.Go(func() {
		if err := c.monitor.watch(life, running.monitor, host); err != nil {
			end(err)
		}
	})

	border := newBorder(followChoice(stream, running.socket), host, &c.traffic, c.said)
	border.abort = end
	c.attached(border)
	defer c.attached(nil)
	err = border.run(life)
	switch {
	case life.Err() != nil:
		return context.Cause(life)
	case errors.Is(err, io.EOF):
		return errDrained
	}
	return plain(err)
}

func (c *Client) began(p *process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.process, c.since = p, time.Now()
}

func (c *Client) attached(b *border) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.border = b
}

// said takes what the plugin's frontend says of itself.
func (c *Client) said(where, whyNot string) {
	if whyNot != "" {
		c.tell("", errors.New(whyNot))
		return
	}
	c.tell(where, nil)
}

// plain takes the wrapping off what a plugin has answered, and puts what gRPC says of a dead one in words.
func plain(err error) error {
	switch status := grpcstatus.Convert(err); status.Code() {
	case codes.Aborted, codes.InvalidArgument:
		return errors.New(status.Message())
	case codes.Unavailable:
		return fmt.Errorf("%w (%s)", errGone, status.Message())
	}
	return err
}

// running is a plugin process that has shaken hands.
type running struct {
	rpc     pluginpb.FrontendClient
	health  grpc_health_v1.HealthClient
	monitor pluginpb.MonitorClient
	process *process
	client  *goplugin.Client
	dir     *folder
	socket  *net.UnixConn // the host's end of the socket that the process inherits; nil for none

	releasePort func() // see offerPort; may be nil
}

// launch starts a process and waits for its handshake. When ctx ends before, the process is killed.
func launch(ctx context.Context, command Command, log *slog.Logger) (*running, error) {
	dir, err := newFolder(command.Folder, log)
	if err != nil {
		return nil, err
	}
	p, err := newProcess(command, dir, log)
	if err != nil {
		return nil, errors.Join(err, dir.remove())
	}
	secure, certificate, err := clientTLS()
	if err != nil {
		return nil, errors.Join(err, dir.remove())
	}
	p.cmd.Env = append(p.cmd.Env, "PLUGIN_CLIENT_CERT="+string(certificate))
	r := &running{process: p, dir: dir, client: goplugin.NewClient(clientConfig(p, secure, dir.path, log))}
	if ours, theirs, err := offerSocket(p.cmd, socketVariable); err == nil {
		r.socket = ours
		defer theirs.Close()
	} else {
		log.Debug("no socket for the plugin: its packets take the gRPC stream", "error", err)
	}
	if r.releasePort, err = offerPort(p.cmd, command); err != nil {
		r.stop()
		return nil, err
	}
	if err := r.start(ctx); err != nil {
		return nil, fmt.Errorf("start: %w", r.explain(err))
	}
	return r, nil
}

func clientConfig(p *process, secure *tls.Config, dir string, log *slog.Logger) *goplugin.ClientConfig {
	limits := grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxPacket), grpc.MaxCallSendMsgSize(maxPacket))
	return &goplugin.ClientConfig{
		HandshakeConfig:  handshake,
		VersionedPlugins: versions(&definition{}),
		AllowedProtocols: []goplugin.Protocol{goplugin.ProtocolGRPC},
		RunnerFunc: func(_ hclog.Logger, cmd *exec.Cmd, _ string) (runner.Runner, error) {
			p.cmd.Env = append(p.cmd.Env, cmd.Env...)
			return p, nil
		},
		TLSConfig:        secure,
		SkipHostEnv:      true,
		StartTimeout:     startTimeout,
		UnixSocketConfig: &goplugin.UnixSocketConfig{TempDir: dir},
		GRPCDialOptions:  []grpc.DialOption{limits, grpc.WithStaticStreamWindowSize(grpcWindow), grpc.WithStaticConnWindowSize(grpcWindow)},
		SyncStdout:       &lineLog{log: log, stream: "stdout", level: slog.LevelInfo},
		SyncStderr:       &lineLog{log: log, stream: "stderr", level: slog.LevelWarn},
		Logger:           libraryLog(log),
	}
}

// explain stops a process that did not start, and says why that was, shorter and better than go-plugin does.
func (r *running) explain(err error) error {
	handshaken := r.process.stdout.fault()
	r.stop()
	said := cmp.Or(r.process.stderr.last.suffix(), r.process.stdout.suffix())
	switch {
	case errors.Is(err, errNoStart), !r.process.started(): // as when a full disk has no room for the socket's folder
		return err
	case strings.HasPrefix(err.Error(), "timeout"):
		return fmt.Errorf("%s: no handshake within %v: %s before any slow work%s", r.process.Name(), startTimeout, mustServe, said)
	case handshaken == noHandshake && said != "" && !r.process.succeeded(): // it has failed on its way to plugin.Serve
		if why := whyNotExecutable(r.process.Name()); why != "" { // /usr/bin/env or an emulator has started in its place
			said = "; the file " + why + said
		}
		return fmt.Errorf("%s ended before the handshake%s%s", r.process.Name(), r.process.ended(), said)
	case handshaken == "":
		return errors.New(strings.ReplaceAll(err.Error(), "\n", ": ") + r.process.ended() + said)
	}
	return fmt.Errorf("%s %s%s%s", r.process.Name(), handshaken, r.process.ended(), said)
}

func (r *running) start(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = r.process.Kill(ctx) })()
	if _, err := r.client.Start(); err != nil {
		return err
	}
	protocol, err := r.client.Client()
	if err != nil {
		return err
	}
	raw, err := protocol.Dispense(kind)
	if err != nil {
		return err
	}
	r.rpc = raw.(pluginpb.FrontendClient)
	conn := protocol.(*goplugin.GRPCClient).Conn
	r.health, r.monitor = grpc_health_v1.NewHealthClient(conn), pluginpb.NewMonitorClient(conn)
	return nil
}

// stop ends the process: politely if it still answers, and in any case soon. Then all it had started is gone too.
func (r *running) stop() {
	deadline := r.process.killAfter(goodbye)
	defer deadline.Stop()
	if r.socket != nil {
		_ = r.socket.Close()
	}
	r.client.Kill()
	_ = r.process.Kill(context.Background())
	_ = r.dir.remove()
	if r.releasePort != nil {
		r.releasePort()
	}
}

// stopAfter stops the process and returns err. If the process has died, it adds the exit status and the reason.
func (r *running) stopAfter(err error) error {
	if errors.Is(err, errGone) { // the connection breaks before the exit, whose cause a kill would hide
		awaitAll(goodbye, r.process.exited)
	}
	r.stop()
	if !errors.Is(err, errGone) {
		return err
	}
	ended, said := r.process.ended(), r.process.stderr.last
	if (ended == "" || strings.Contains(ended, "killed")) && !said.hasError() { // an ordinary message does not explain a kill
		return fmt.Errorf("%w%s", err, ended)
	}
	return fmt.Errorf("%w%s%s", err, ended, said.suffix())
}

// drain asks the frontend to end; the stream ends when it has, or is ended here when it does not.
func (r *running) drain(life context.Context, end context.CancelCauseFunc) {
	ctx, cancel := context.WithTimeout(life, drainTimeout)
	defer cancel()
	if _, err := r.rpc.Drain(ctx, &pluginpb.DrainRequest{}); err != nil {
		end(fmt.Errorf("drain: %w", plain(err)))
	}
	<-ctx.Done()
	end(errors.New("the frontend does not stop in time"))
}

// watchHealth ends a stream whose process does not answer any more: it is stopped or stuck as a whole. It returns
// when life ends.
func (r *running) watchHealth(life context.Context, end context.CancelCauseFunc, timeout time.Duration) {
	tick := time.NewTicker(healthInterval)
	defer tick.Stop()
	for misses := 0; misses < healthMisses; {
		select {
		case <-tick.C:
		case <-life.Done():
			return
		}
		if err := r.checkHealth(life, timeout); err != nil {
			misses++
		} else {
			misses = 0
		}
	}
	end(fmt.Errorf("process does not answer health checks for %v", healthMisses*max(healthInterval, timeout)))
}

func (r *running) checkHealth(life context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(life, timeout)
	defer cancel()
	_, err := r.health.Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: "plugin"})
	return err
}
