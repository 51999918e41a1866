package embedded

import (
	"net"
	"slices"

	"github.com/nats-io/nats.go"
)

// ConnectPipe opens a connection with the publisher's rights, and returns its pipe too. The caller may write whole commands
// of the NATS protocol to the pipe, which never mixes two writes. The connection only answers pings, and never reconnects.
func (s *Server) ConnectPipe() (conn *nats.Conn, pipe net.Conn, err error) {
	return s.connectPipe("grove", nil)
}

// ConnectPipe is like [Server.ConnectPipe], for the account of a login. The connection may also subscribe.
func (r *LoginAccount) ConnectPipe(options ...nats.Option) (conn *nats.Conn, pipe net.Conn, err error) {
	return r.server.connectPipe(r.account.Name, options)
}

// ConnectPipeTo is like [LoginAccount.ConnectPipe], for the global account or an open stream account.
func (s *Server) ConnectPipeTo(account string) (conn *nats.Conn, pipe net.Conn, err error) {
	quiet := nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		s.log.log.Debug("error of a connection to NATS", "account", account, "error", err)
	})
	return s.connectPipe(account, []nats.Option{nats.SyncQueueLen(syncQueue), quiet})
}

func (s *Server) connectPipe(name string, options []nats.Option) (conn *nats.Conn, pipe net.Conn, err error) {
	opened, err := s.NATS.InProcessConn()
	if err != nil {
		return nil, nil, err
	}
	key := s.keys.publisher
	own := []nats.Option{
		nats.InProcessServer(openPipe{opened}), nats.Nkey(publicKey(key), key.Sign), nats.Name(name), nats.NoReconnect(), nats.Timeout(loginTimeout),
	}
	conn, err = nats.Connect("", slices.Concat(own, options)...)
	if err != nil {
		_ = opened.Close()
		return nil, nil, err
	}
	return conn, opened, nil
}

// openPipe gives nats.go a connection that is already open.
type openPipe struct{ conn net.Conn }

func (p openPipe) InProcessConn() (net.Conn, error) { return p.conn, nil }
