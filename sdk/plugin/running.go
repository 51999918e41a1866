package plugin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os/exec"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	goplugin "github.com/hashicorp/go-plugin"
	"github.com/hashicorp/go-plugin/runner"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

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
	said := r.process.stderr.last.suffix()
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
	r.stop()
	if !errors.Is(err, errGone) {
		return err
	}
	ended, said := r.process.ended(), r.process.stderr.last
	if ended == "" && !said.hasError() { // an ordinary message does not explain a kill
		return err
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
