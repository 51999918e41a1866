package embedded

import (
	"net"

	"github.com/nats-io/nats.go"
)

// ConnectPipe opens a connection with the publisher's rights, and returns its pipe too. The caller may write whole commands
// of the NATS protocol to the pipe, which never mixes two writes. The connection only answers pings, and never reconnects.
func (s *Server) ConnectPipe() (conn *nats.Conn, pipe net.Conn, err error) {
	opened, err := s.InProcessConn()
	if err != nil {
		return nil, nil, err
	}
	key := s.keys.publisher
	conn, err = nats.Connect("", nats.InProcessServer(openPipe{opened}), nats.Nkey(publicKey(key), key.Sign), nats.Name("grove"),
		nats.NoReconnect(), nats.Timeout(loginTimeout))
	if err != nil {
		_ = opened.Close()
		return nil, nil, err
	}
	return conn, opened, nil
}

// openPipe gives nats.go a connection that is already open.
type openPipe struct{ conn net.Conn }

func (p openPipe) InProcessConn() (net.Conn, error) { return p.conn, nil }
