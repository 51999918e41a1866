package zookeeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// handshake reads the first frame, opens the session and answers in the form that was asked. The error says why there
// is no session. A four-letter word is answered instead. A client whose session is gone is told so; in every other case
// it gets no answer and tries another server.
func (c *conn) handshake(ctx context.Context, host sdk.Host) (sdk.Session, error) {
	request, err := c.greeting()
	if text, ok := spelled(err); ok {
		return nil, c.answer(ctx, host, text)
	}
	if err != nil {
		return nil, fmt.Errorf("handshake: %w", c.explainTLS(err))
	}
	c.greeted.Store(true)
	if c.server.draining.Load() {
		return nil, errHungUp
	}
	c.resumed = request.SessionID != 0 && request.LastZxidSeen > 0
	response := wire.ConnectResponse{Short: request.Short}
	login := c.login(request)
	session, err := c.open(ctx, host, login)
	switch {
	case err == nil:
		c.auth.acceptLinks(ctx, host, login.Identities)
		info := session.Info()
		response.TimeoutMillis = int32(info.Timeout.Milliseconds())
		response.SessionID = info.ID
		response.Password = info.Password
		response.ReadOnly = info.ReadOnly
	case !errors.Is(err, sdk.ErrNoSession):
		return nil, fmt.Errorf("open session: %w", err)
	}
	if written := c.out.send(wire.AppendConnectResponse(nil, &response)); written != nil && err == nil {
		session.Close()
		return nil, fmt.Errorf("handshake: %w", written)
	}
	return session, err
}

// The versions of ClickHouse's handshake that have additional fields, and announce other headers for all requests.
const (
	protocolLongXids = 11
	protocolTracing  = 12
)

var errLongXids = errors.New("ClickHouse wants 64-bit xids or tracing: turn off its use_xid_64 and pass_opentelemetry_tracing_context")

// greeting waits for the first frame, so long as a client without a session may stay.
func (c *conn) greeting() (*wire.ConnectRequest, error) {
	if err := c.socket.SetDeadline(time.Now().Add(c.server.cfg.HandshakeTimeout)); err != nil {
		return nil, err
	}
	frame, err := c.frames.Next()
	if err != nil {
		return nil, err
	}
	request := new(wire.ConnectRequest)
	err = wire.DecodeConnectRequest(frame, request)
	if request.ProtocolVersion == protocolLongXids || request.ProtocolVersion == protocolTracing {
		return nil, errLongXids
	}
	if err != nil {
		return nil, err
	}
	return request, c.socket.SetDeadline(time.Time{})
}

func (c *conn) login(r *wire.ConnectRequest) sdk.Login {
	return sdk.Login{
		SessionID:  r.SessionID,
		Password:   bytes.Clone(r.Password),
		Timeout:    time.Duration(r.TimeoutMillis) * time.Millisecond,
		LastZxid:   r.LastZxidSeen,
		Identities: c.identities(),
		Client:     c.client,
		ReadOnly:   r.ReadOnly,
		Require:    c.auth.require,
		AnyKeyUser: true,
	}
}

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
