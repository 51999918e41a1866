package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/metrics"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	// retryInterval is the time between two attempts to load the keys, or to announce the member.
	retryInterval = 250 * time.Millisecond
	// quickAttempts is the number of attempts to load the keys after which the frontend logs why they fail, and waits
	// slowInterval between them: each one writes to the log of the cluster.
	quickAttempts = 20
	slowInterval  = time.Second
)

var errNotLoaded = errors.New("the keys are not loaded yet")

// Frontend serves etcd's clients.
type Frontend struct {
	settings Settings
	guard    sdk.LoginGuard                 // may be nil
	subject  func(rawSubject []byte) string // may be nil
	tls      atomic.Pointer[tlsSource]
	listed   atomic.Pointer[clientList]
	requests metrics.Calls
	log      *slog.Logger   // nil for the default
	budget   *budget.Budget // the server's; nil if Serve makes one
	clients  *client.Clients
	listen   func(ctx context.Context, network, address string) (net.Listener, error)
	admit    func(net.Conn) error // see AdmitWith
	admitTLS func(*tls.ClientHelloInfo) error
	extend   func(address string, port net.Listener) net.Listener // see ExtendPort
	watch    func(*tls.ClientHelloInfo, *tls.Config)

	mu       sync.Mutex // guards the fields below
	serving  *server    // nil while it does not listen
	notReady error
}

var (
	_ sdk.Frontend   = (*Frontend)(nil)
	_ sdk.Configurer = (*Frontend)(nil)
	_ sdk.Readier    = (*Frontend)(nil)
	_ sdk.Warner     = (*Frontend)(nil)
	_ sdk.Meter      = (*Frontend)(nil)
)

// New returns a frontend with the default settings. It tells the guard, which may be nil, of certificates that it refuses.
func New(guard sdk.LoginGuard) *Frontend {
	settings, _ := parseSettings(nil) // the defaults are valid
	return &Frontend{settings: settings, guard: guard, listen: new(net.ListenConfig).Listen, notReady: errNotLoaded}
}

// Embed gives the frontend the log of the server in whose process it runs, and the budget for the clients of that server,
// which replaces Settings.MaxClientMemory. Call it before Configure.
func (f *Frontend) Embed(log *slog.Logger, clients *budget.Budget) { f.log, f.budget = log, clients }

// AdmitWith lets plain delay each connection of gRPC without TLS, and secure each handshake. An error turns the client away.
// Call it before Serve.
func (f *Frontend) AdmitWith(plain func(net.Conn) error, secure func(*tls.ClientHelloInfo) error) {
	f.admit, f.admitTLS = plain, secure
}

// ExtendPort lets listener replace the port that the frontend has opened for an address, and lets handshake change the
// configuration of each TLS handshake. Both may be nil. Call it before Serve.
func (f *Frontend) ExtendPort(listener func(address string, port net.Listener) net.Listener, handshake func(*tls.ClientHelloInfo, *tls.Config)) {
	f.extend, f.watch = listener, handshake
}

// logger returns the log. A plugin gets its default logger after New.
func (f *Frontend) logger() *slog.Logger { return cmp.Or(f.log, slog.Default()) }

// NameSubjects makes the certificate of a client count as a login, with the identity of the scheme x509 that name
// returns for its subject. Call it before Serve.
func (f *Frontend) NameSubjects(name func(rawSubject []byte) string) { f.subject = name }

// Name implements sdk.Frontend.
func (f *Frontend) Name() string { return "etcd" }

// Configure implements sdk.Configurer; the keys are those of Settings.
func (f *Frontend) Configure(text []byte) (err error) {
	if f.settings, err = parseSettings(text); err != nil {
		return err
	}
	return f.Reconfigure(text)
}

// Reconfigure takes over the keys for TLS, and reads their files again. Open connections stay.
func (f *Frontend) Reconfigure(text []byte) error {
	settings, err := parseSettings(text)
	if err != nil {
		return err
	}
	if (settings.TLSCert == "") != (f.settings.TLSCert == "") {
		return errors.New("tls_cert: switching TLS on or off needs a restart")
	}
	if settings.Logins != f.settings.Logins {
		return errors.New("logins: switching them on or off needs a restart")
	}
	config, err := readTLS(&settings, f.logger())
	if err == nil {
		f.tls.Store(&config)
		f.listed.Store(new(clientList(settings.Clients)))
	}
	return err
}

// Serve implements sdk.Frontend. It listens only while it has the keys, so that clients go to another member meanwhile.
func (f *Frontend) Serve(ctx context.Context, host sdk.Host) error {
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	memory := f.budget
	if memory == nil {
		memory = budget.New(f.settings.MaxClientMemory)
		running.Go(func() { memory.Run(ctx) })
	}
	f.clients = client.New(memory, f.logger())
	config := store.Config{Root: sdk.KeyRoot(f.settings.Root), Private: f.settings.Private, Log: f.logger()}
	config.AdmitsAll = !f.settings.Logins && f.settings.TLSCA == ""
	for address := f.settings.Listen; ctx.Err() == nil; {
		keys := f.open(ctx, host, config)
		if keys == nil {
			break
		}
		err := f.serve(ctx, host, keys, &address)
		if keys.Close(); ctx.Err() == nil && !errors.Is(err, store.ErrStale) {
			return err
		}
		config.Reopened = true
		if ctx.Err() == nil {
			f.logger().Warn("etcd's clients are disconnected for a moment", "reason", err)
		}
	}
	return nil
}

// open tries to load the keys until that succeeds. It returns nil if ctx ends before.
func (f *Frontend) open(ctx context.Context, host sdk.Host, config store.Config) *store.Store {
	for attempt, logged := 1, ""; ctx.Err() == nil; attempt++ {
		keys, err := store.Open(ctx, host, config)
		if err == nil {
			return keys
		}
		f.setState(nil, err)
		if attempt < quickAttempts || errors.Is(err, sdk.ErrNotServing) || ctx.Err() != nil { // the server logs the second
			sleep.For(ctx, retryInterval)
			continue
		}
		if err.Error() != logged {
			logged = err.Error()
			f.logger().Warn("etcd's clients are not served", "error", err)
		}
		sleep.For(ctx, slowInterval)
	}
	return nil
}

// serve serves the keys of one store. It stores the address that it has got, so that port 0 is chosen only once.
func (f *Frontend) serve(ctx context.Context, host sdk.Host, keys *store.Store, address *string) error {
	listener, err := f.listen(ctx, "tcp", *address)
	if err != nil {
		return err
	}
	if f.extend != nil {
		listener = f.extend(f.settings.Listen, listener)
	}
	defer listener.Close()
	*address = listener.Addr().String()
	s, err := newServer(ctx, f, host, keys, listener)
	if err != nil {
		return err
	}
	f.setState(s, nil)
	defer f.setState(nil, errNotLoaded)
	return s.run(ctx, host)
}

func (f *Frontend) setState(serving *server, notReady error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.serving, f.notReady = serving, notReady
}

func (f *Frontend) state() (serving *server, notReady error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.serving, f.notReady
}

// Ready implements sdk.Readier.
func (f *Frontend) Ready() (where string, err error) {
	s, err := f.state()
	if err != nil {
		return "", err
	}
	return s.scheme() + s.listener.Addr().String(), nil
}

// Warning implements sdk.Warner.
func (f *Frontend) Warning() string {
	s, _ := f.state()
	if s == nil {
		return ""
	}
	if warning := s.warning.Load(); warning != nil {
		return *warning
	}
	return ""
}
