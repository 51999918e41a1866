package zookeeper

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// lateOpening is how long a session takes to open until the server watches whether its client still waits.
const lateOpening = 50 * time.Millisecond

// open opens a session, which takes long during an election. It gives up when the client does: the client may have its
// session on another server by then, and would lose it to this one.
func (c *conn) open(ctx context.Context, host sdk.Host, login sdk.Login) (sdk.Session, error) {
	if admit := c.server.cfg.Admit; admit != nil {
		if err := admit(c.socket); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.server.cfg.HandshakeTimeout)
	defer cancel()
	watched := make(chan struct{})
	late := time.AfterFunc(lateOpening, func() {
		defer close(watched)
		if c.awaitEnd() {
			cancel()
		}
	})
	session, err := host.Open(ctx, login)
	if late.Stop() {
		return session, err
	}
	_ = c.socket.SetReadDeadline(time.Unix(1, 0)) // ends awaitEnd. It fails when the socket is closed, which ends it too
	<-watched
	_ = c.socket.SetReadDeadline(time.Time{})
	return session, err
}

// awaitEnd reads ahead and reports whether the connection has ended. A read deadline in the past ends it, and so does a
// client that has sent many requests behind its first one.
func (c *conn) awaitEnd() bool {
	for {
		full, err := c.frames.ReadAhead()
		if full || err != nil {
			return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
}
