package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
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
	b.address = func() string { return address }
	f.log.Info("the embedded NATS server has started", "listen", address, "store", f.settings.StoreDir)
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
