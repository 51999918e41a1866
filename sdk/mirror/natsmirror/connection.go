package natsmirror

import (
	"errors"
	"net"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

// Connect is nats.Connect with other defaults: the connection outlasts an outage, reconnects soon, and leaves a member that
// hangs also if it has unsent data. With its own defaults, nats.go waits for up to 3 seconds before it tries an address
// again, and blocks all calls for a minute once the socket's buffer is full.
func Connect(servers string, options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(servers, append([]nats.Option{
		nats.MaxReconnects(-1),
		nats.ReconnectWait(longestPause / 2),
		nats.ReconnectJitter(longestPause/2, longestPause/2),
		nats.PingInterval(pingTime),
		nats.MaxPingsOutstanding(1),
		func(o *nats.Options) error {
			o.CustomDialer = dialer{o}
			return nil
		},
	}, options...)...)
}

type dialer struct{ options *nats.Options }

func (d dialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, d.options.Timeout)
	if err != nil {
		return nil, err
	}
	return socket{conn}, nil
}

// socket closes itself when a write makes no progress. That also ends the wait for the end of TLS.
type socket struct{ net.Conn }

func (s socket) Write(data []byte) (written int, _ error) {
	for progress := time.Now(); ; {
		_ = s.SetWriteDeadline(time.Now().Add(timeout / 10)) // the write reports a closed socket
		n, err := s.Conn.Write(data[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		} else if n > 0 {
			progress = time.Now()
		} else if time.Since(progress) > timeout {
			return written, errors.Join(err, s.Close())
		}
	}
}
