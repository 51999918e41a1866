package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	goplugin "github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// Serve is the whole main of a plugin. It serves the frontend to the host that started this process and exits when
// the host wants it to, when the host is gone, or when the frontend fails; it does not return. Started by hand it
// says what it is and exits with status 1.
//
// In the plugin the default slog logger goes to the log of the node, with level and attributes. What is printed to
// stdout or stderr goes there too. SIGINT is left to the host, SIGTERM ends the frontend,
// and SIGHUP, which may be meant for the server, does not.
func Serve(frontend sdk.Frontend) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // child processes would inherit signal.Ignore
	slog.SetDefault(slog.New(newHostHandler(os.Stderr)))
	s := newServer(frontend)
	s.socket = inheritedSocket(os.Getenv(socketVariable))
	hostPort = inheritPort()
	// go-plugin replaces both files with pipes to a gRPC stream, which loses the last words of a process that exits.
	stdout, stderr := os.Stdout, os.Stderr
	s.greeted = sync.OnceFunc(func() { os.Stdout, os.Stderr = stdout, stderr })
	go exitWhenOver(s)
	goplugin.Serve(&goplugin.ServeConfig{
		HandshakeConfig:  handshake,
		VersionedPlugins: versions(&definition{server: s}),
		GRPCServer:       newGRPCServer,
		Logger:           hclog.New(&hclog.LoggerOptions{Level: hclog.Error, Output: os.Stderr, JSONFormat: true}),
	})
	os.Exit(0)
}

func newGRPCServer(options []grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append(options,
		grpc.MaxRecvMsgSize(maxPacket), grpc.StaticStreamWindowSize(grpcWindow), grpc.StaticConnWindowSize(grpcWindow))...)
}

// exitWhenOver sees to it that the process outlives neither its stream nor its frontend. It is what ends a plugin
// whose host was killed; a host that lives stops the process itself, a moment earlier.
func exitWhenOver(s *server) {
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	select {
	case <-s.attached:
	case <-term:
		slog.Error("the plugin got SIGTERM before it served")
		os.Exit(1)
	case <-time.After(attachTimeout):
		slog.Error("the server did not open a stream to this plugin in time", "waited", attachTimeout)
		os.Exit(1)
	}
	select {
	case <-term:
		s.drain()
	case <-s.stopping:
	}
	select {
	case <-s.ended:
	case <-time.After(drainTimeout):
		slog.Error("the frontend does not stop in time: the plugin exits", "waited", drainTimeout)
		os.Exit(1)
	}
	if !s.orphaned() {
		<-time.After(goodbye)
	}
	os.Exit(0)
}

// server is the gRPC service of a plugin process: one frontend, attached once.
type server struct {
	pluginpb.UnimplementedFrontendServer
	frontend sdk.Frontend
	socket   *net.UnixConn // inherited from the host; nil for none
	greeted  func()        // runs at the host's first call, before any code of the frontend

	attached chan struct{}      // closed when the host has opened the stream
	stopping chan struct{}      // closed when the frontend is to end: drained, failed or without a host
	ended    chan struct{}      // closed when the frontend has ended
	stop     context.CancelFunc // closes stopping
	stopped  context.Context    // of stop

	mu         sync.Mutex // guards what follows
	taken      bool       // the stream was opened
	configured bool       // Configure was called
	orphan     bool       // the stream ended because the host is gone
}

var _ pluginpb.FrontendServer = (*server)(nil)

func newServer(frontend sdk.Frontend) *server {
	s := &server{frontend: frontend, greeted: func() {}, attached: make(chan struct{}), ended: make(chan struct{}), stopping: make(chan struct{})}
	s.stopped, s.stop = context.WithCancel(context.Background())
	context.AfterFunc(s.stopped, func() { close(s.stopping) })
	return s
}

// drain makes the frontend end.
func (s *server) drain() { s.stop() }

// orphaned reports, once ended is closed, whether there is no host any more to say goodbye to.
func (s *server) orphaned() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.orphan
}

// Describe implements pluginpb.FrontendServer.
func (s *server) Describe(context.Context, *pluginpb.DescribeRequest) (*pluginpb.DescribeReply, error) {
	s.greeted()
	return &pluginpb.DescribeReply{Name: clean(s.frontend.Name())}, nil
}

// Configure implements pluginpb.FrontendServer.
func (s *server) Configure(_ context.Context, request *pluginpb.ConfigureRequest) (*pluginpb.ConfigureReply, error) {
	if err := s.takeSettings(request.GetSettings()); err != nil {
		return nil, grpcstatus.Error(codes.InvalidArgument, clean(err.Error()))
	}
	return &pluginpb.ConfigureReply{}, nil
}

// configure hands settings to a frontend that takes them, and refuses them for one that does not: a setting must
// not be silently without effect.
func configure(frontend sdk.Frontend, settings []byte) error {
	if len(settings) == 0 {
		settings = []byte("{}")
	}
	if configurer, ok := frontend.(sdk.Configurer); ok {
		return configurer.Configure(settings)
	}
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(settings, &keys); err != nil {
		return err
	}
	for key := range keys {
		return errors.New(key + ": this frontend takes no settings")
	}
	return nil
}

// Drain implements pluginpb.FrontendServer.
func (s *server) Drain(context.Context, *pluginpb.DrainRequest) (*pluginpb.DrainReply, error) {
	s.drain()
	return &pluginpb.DrainReply{}, nil
}

// Attach implements pluginpb.FrontendServer: it runs the frontend for as long as the stream lasts.
func (s *server) Attach(stream grpc.BidiStreamingServer[pluginpb.Packet, pluginpb.Packet]) error {
	if !s.attach() {
		return grpcstatus.Error(codes.FailedPrecondition, "already attached")
	}
	defer close(s.ended)
	defer s.stop()
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	defer context.AfterFunc(s.stopped, cancel)()
	defer context.AfterFunc(stream.Context(), s.stop)()

	err := s.run(ctx, takeSocket(stream, s.socket))
	s.detach(stream.Context().Err() != nil)
	switch {
	case err != nil:
		return grpcstatus.Error(codes.Aborted, clean(err.Error()))
	case ctx.Err() == nil:
		return grpcstatus.Error(codes.Aborted, "the frontend ended without an error")
	}
	return nil
}

func (s *server) attach() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken {
		return false
	}
	s.taken = true
	close(s.attached)
	return true
}

func (s *server) detach(orphan bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.orphan = orphan
}

// run connects the frontend to the stream. The reader ends with the stream, when Attach returns; the writer when
// the link is closed and empty.
func (s *server) run(ctx context.Context, stream packets) error {
	l := newLink(stream)
	host := newRemote(ctx, l)
	intact, broke := context.WithCancelCause(ctx) // keeps the first reason for the end
	defer broke(nil)
	var writer sync.WaitGroup
	writer.Go(func() {
		if err := l.write(); err != nil {
			broke(err)
			s.stop()
		}
	})
	go func() {
		// The end of the stream is seen by its context, and by all who use the host.
		broke(l.read(host.handle))
		l.close(errCoreGone) // first: who waits to send may hold what lose needs
		host.lose(errCoreGone)
		s.stop()
	}()
	telling, tellNoMore := context.WithCancel(ctx)
	writer.Go(func() { tellReady(telling, l, s.frontend) })

	err := s.frontend.Serve(ctx, host)
	if cause := context.Cause(intact); cause != nil && !errors.Is(cause, context.Canceled) {
		err = fmt.Errorf("the connection to the server broke: %w", cause)
	}
	tellNoMore()
	l.close(errCoreGone)
	writer.Wait()
	return err
}

// tellReady tells the host whether the frontend serves, and where, whenever that changes. There is nothing to wait
// on, so it looks: often at first, then once a second.
func tellReady(ctx context.Context, l *link, frontend sdk.Frontend) {
	var told *pluginpb.Ready
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		now := readiness(frontend)
		if warner, ok := frontend.(sdk.Warner); ok {
			now.Warning = clean(warner.Warning())
		}
		if told == nil || now.Where != told.Where || now.WhyNot != told.WhyNot || now.Warning != told.Warning {
			if l.tell(ctx, &pluginpb.Frame{Body: &pluginpb.Frame_Ready{Ready: now}}) != nil {
				return
			}
			told = now
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// readiness of a frontend that cannot say is given as soon as it runs.
func readiness(frontend sdk.Frontend) *pluginpb.Ready {
	readier, ok := frontend.(sdk.Readier)
	if !ok {
		return &pluginpb.Ready{}
	}
	where, err := readier.Ready()
	if err != nil {
		return &pluginpb.Ready{WhyNot: clean(err.Error())}
	}
	return &pluginpb.Ready{Where: clean(where)}
}
