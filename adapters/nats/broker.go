package nats

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

const reconnectWait = 250 * time.Millisecond

// broker is the NATS server that changes are published to.
type broker struct {
	conn        *nats.Conn
	serviceConn *nats.Conn          // answers requests; the same as conn on an external server
	js          jetstream.JetStream // nil on plain NATS
	signer      message.Signer      // for the stream on this server
	address     func() string       // returns the address for clients
	embedded    bool
	server      *embedded.Server // nil unless it is embedded
	cluster     *cluster.Cluster // nil unless the embedded server is in a NATS cluster
	close       func()
}

// connect connects to the external server, which may be away at the time, or starts the embedded one.
func (f *Frontend) connect(ctx context.Context, member *cluster.Member) (*broker, error) {
	if f.settings.URL == "" {
		return f.embed(ctx, member)
	}
	conn, err := nats.Connect(f.settings.URL, append(f.options(slog.LevelWarn), f.settings.loginOptions()...)...)
	if err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	return &broker{conn: conn, serviceConn: conn, address: conn.ConnectedUrlRedacted, close: conn.Close}, nil
}

// embed starts the embedded server, through the member if there is one, and opens both connections to it.
func (f *Frontend) embed(ctx context.Context, member *cluster.Member) (_ *broker, err error) {
	if member != nil {
		if err := member.FinishStop(ctx); err != nil {
			return nil, err
		}
	}
	if err := f.prepareStore(); err != nil {
		return nil, err
	}
	b := &broker{embedded: true}
	var server *embedded.Server
	if member != nil {
		server, b.cluster, err = member.Start(ctx, f.settings.Listen)
	} else {
		server, err = embedded.Start(f.serverConfig(), f.log, nil)
	}
	if err != nil {
		return nil, err
	}
	b.server = server
	detach, closeSecond := func() {}, f.forwardSecond(server.NATS.Addr())
	b.close = func() {
		if b.cluster != nil {
			b.cluster.HandOver()
		}
		detach()
		b.serviceConn.Close() // Close accepts a nil connection
		b.conn.Close()
		server.Stop()
		closeSecond()
		if b.cluster != nil {
			b.cluster.Close()
		}
		f.keepSpares()
	}
	if b.conn, err = server.ConnectAsPublisher(f.options(slog.LevelWarn)...); err == nil {
		b.serviceConn, err = server.ConnectAsService(f.options(slog.LevelDebug)...)
	}
	if err == nil && f.activator != nil {
		var attached func()
		if attached, err = f.activator.Attach(server); err == nil {
			detach = attached
		}
	}
	if err != nil {
		b.close()
		return nil, fmt.Errorf("embedded server: %w", err)
	}
	f.settings.Listen = server.NATS.Addr().String() // a restarted server gets the same port
	address := "nats://" + f.settings.Listen
	if f.settings.TLSCert != "" {
		address = "tls://" + f.settings.Listen
	}
	b.address = func() string { return address }
	f.log.Info("the embedded NATS server has started", "listen", "nats://"+f.settings.Listen, "store", f.settings.StoreDir)
	return b, nil
}

// connected returns a context that ends with the connection, as a server that comes back may have lost its tail: the
// place must be read again. The caller releases it.
func (b *broker) connected(ctx context.Context) (life context.Context, release func(), err error) {
	lost := b.conn.StatusChanged(nats.DISCONNECTED, nats.RECONNECTING, nats.CLOSED)
	if !b.conn.IsConnected() {
		b.conn.RemoveStatusListener(lost)
		return nil, nil, fmt.Errorf("not connected: %w", cmp.Or(b.conn.LastError(), nats.ErrNoServers))
	}
	life, end := context.WithCancelCause(ctx)
	go func() { // ends with life, or when the listener is removed
		select {
		case <-lost:
			end(errDisconnected)
		case <-life.Done():
		}
	}()
	return life, func() { end(nil); b.conn.RemoveStatusListener(lost) }, nil
}

var errDisconnected = errors.New("the connection to the NATS server is lost")

// options are those of every connection; the log has at level what the server says of what it refuses.
func (f *Frontend) options(level slog.Level) []nats.Option {
	say := func(_ *nats.Conn, _ *nats.Subscription, err error) {
		f.log.Log(context.Background(), level, "error of the connection to NATS", "error", err)
	}
	return []nats.Option{
		nats.Name("grove"), nats.ErrorHandler(say), nats.MaxReconnects(-1), nats.ReconnectWait(reconnectWait), nats.RetryOnFailedConnect(true),
		nats.IgnoreAuthErrorAbort(), // somebody will put the password right
		nats.ReconnectBufSize(-1),   // nothing waits for a connection: it would be sent after what was decided since
		nats.SetCustomDialer(testhook.Dialer),
	}
}

// loginOptions are how the adapter proves who it is to a server that is named, and what it believes of it. The files are
// read again for each connection.
func (s Settings) loginOptions() (list []nats.Option) {
	if s.Credentials != "" {
		list = append(list, nats.UserJWT(s.userJWT, s.sign))
	}
	var chain nats.TLSCertHandler
	if s.TLSCert != "" {
		chain = func() (tls.Certificate, error) { return pemfile.KeyPair(s.TLSCert, s.TLSKey) }
	}
	var believed nats.RootCAsHandler
	if s.TLSCA != "" {
		believed = func() (*x509.CertPool, error) { return pemfile.Authorities(s.TLSCA) }
	}
	if chain != nil || believed != nil {
		list = append(list, nats.ClientTLSConfig(chain, believed))
	}
	return list
}

// userJWT is the user in the file of credentials.
func (s Settings) userJWT() (string, error) {
	text, err := textfile.Read(s.Credentials)
	if err != nil {
		return "", err
	}
	return nkeys.ParseDecoratedJWT([]byte(text + "\n"))
}

// sign proves the user with the seed in the same file.
func (s Settings) sign(nonce []byte) ([]byte, error) {
	text, err := textfile.Read(s.Credentials)
	if err != nil {
		return nil, err
	}
	pair, err := nkeys.ParseDecoratedNKey([]byte(text + "\n"))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Credentials, err)
	}
	defer pair.Wipe()
	return pair.Sign(nonce)
}

// checkLogin finds files that cannot be read before the adapter uses them, and settings that would have no effect.
func (s Settings) checkLogin() error {
	switch {
	case (s.TLSCert == "") != (s.TLSKey == ""):
		return errors.New("tls_cert: must be set together with tls_key")
	case s.URL == "" && s.TLSCA != "" && s.TLSCert == "":
		return errors.New("tls_ca: without url, it must be set together with tls_cert and tls_key")
	case s.URL != "" && len(s.Users) > 0:
		return errors.New("users: cannot be set together with url")
	case s.URL != "" && s.UsersFile != "":
		return errors.New("users_file: cannot be set together with url: remove it, and the embedded server's tls_cert and tls_key")
	}
	const always, withURL = "", "only be set together with url"
	for _, file := range []struct{ key, path, when string }{
		{"credentials", s.Credentials, withURL}, {"secret", s.Secret, withURL}, {"token", s.Token, withURL}, {"users_file", s.UsersFile, always},
		{"tls_ca", s.TLSCA, always}, {"tls_cert", s.TLSCert, always}, {"tls_key", s.TLSKey, always},
	} {
		if file.path == "" {
			continue
		}
		if file.when == withURL && s.URL == "" {
			return fmt.Errorf("%s: can %s", file.key, file.when)
		}
		if _, err := os.ReadFile(file.path); err != nil {
			return fmt.Errorf("%s: %w", file.key, err)
		}
	}
	return nil
}

var errOutdated = errors.New("a reload has turned TLS, client certificates or the need for a login on or off, or the server has too many unused accounts")

// GuardLogins passes the logins at the embedded server through guard. It must be called before Serve.
func (f *Frontend) GuardLogins(guard sdk.LoginGuard) { f.guard = guard }

// Reconfigure takes the users and the TLS files of the embedded server from new settings, and reads the files again. It
// ignores the other settings, and changes nothing after an error. It may be called at any time after Configure.
func (f *Frontend) Reconfigure(settings []byte) error {
	s, err := parseSettings(settings)
	if err != nil || f.access == nil {
		return err
	}
	return f.access.Reload(s.embeddedConfig())
}

// untilOutdated returns a context that ends with errOutdated when the embedded server must restart after Reconfigure.
func (b *broker) untilOutdated(ctx context.Context) (_ context.Context, stop func()) {
	if b.server == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with ctx
		select {
		case <-b.server.Outdated():
			cancel(errOutdated)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}

// acceptPause follows a failed accept, as when the process has no file descriptor left.
const acceptPause = 50 * time.Millisecond

// portHooks holds the arguments of ExtendPort.
type portHooks struct {
	second    func(address string, port net.Addr) net.Listener
	handshake func(*tls.ClientHelloInfo, *tls.Config)
	address   string // Settings.Listen, before the open port replaces it
}

// ExtendPort lets second return another listener, or nil, when the embedded server has opened the port for an address. It
// lets handshake change the configuration of each TLS handshake. It must be called before Serve.
func (f *Frontend) ExtendPort(second func(address string, port net.Addr) net.Listener, handshake func(*tls.ClientHelloInfo, *tls.Config)) {
	f.port = portHooks{second: second, handshake: handshake}
}

// forwardSecond passes the connections of the second listener on to the port, because nats-server listens at one address.
// stop ends its goroutines.
func (f *Frontend) forwardSecond(port net.Addr) (stop func()) {
	var second net.Listener
	f.port.address = cmp.Or(f.port.address, f.settings.Listen)
	if f.port.second != nil {
		second = f.port.second(f.port.address, port)
	}
	if second == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			client, err := second.Accept()
			if err != nil {
				sleep.For(ctx, acceptPause)
				continue
			}
			running.Go(func() {
				defer client.Close()
				defer context.AfterFunc(ctx, func() { _ = client.Close() })()
				if server, err := new(net.Dialer).DialContext(ctx, "tcp", port.String()); err == nil {
					relay.Splice(client, server)
				}
			})
		}
	})
	return func() { cancel(); _ = second.Close(); running.Wait() }
}
