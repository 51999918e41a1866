package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/tools/zkconn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	replyTimeout   = 10 * time.Second
	sessionTimeout = 30 * time.Second
	replyLimit     = 16 << 20
)

// dial opens a session.
func dial(ctx context.Context, server string, config *Config) (*zkconn.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	nc, err := network.Dial(ctx, server, config.TLS)
	if err != nil {
		return nil, err
	}
	conn := &zkconn.Conn{Socket: nc, Frames: wire.NewReader(nc, replyLimit), Timeout: replyTimeout}
	if err := conn.Connect(sessionTimeout); err != nil {
		nc.Close()
		return nil, fmt.Errorf("%s: no session: %w", server, err)
	}
	for _, login := range config.Logins {
		reply, err := conn.Do(&sdk.Op{Kind: sdk.OpAuth, Scheme: login.Scheme, Data: login.Secret})
		if err = errors.Join(err, reply.Code.Err()); err != nil {
			nc.Close()
			return nil, fmt.Errorf("%s: log in: %w", server, err)
		}
	}
	return conn, nil
}
