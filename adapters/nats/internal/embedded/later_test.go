package embedded

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// busyGuard refuses the first three logins.
type busyGuard struct {
	sdk.LoginGuard
	logins atomic.Int32
}

func (g *busyGuard) Admit(context.Context, sdk.LoginAttempt, error) error {
	if g.logins.Add(1) <= 3 {
		return sdk.ErrTooManyLogins
	}
	return nil
}

func TestClientTriesAgainAfterTooManyLogins(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		cfg := Config{Listen: "127.0.0.1:0", Subject: "grove", Users: []string{"ann:secret"}, Guard: new(busyGuard)}
		s, err := Start(cfg, slog.New(slog.DiscardHandler), nil)
		noError(t, err)
		defer s.Stop()
		outcome := make(chan error, 2)
		conn, err := natstest.Connect(s.NATS.ClientURL(), nats.UserInfo("ann", "secret"), nats.RetryOnFailedConnect(true),
			nats.ReconnectWait(time.Millisecond), nats.ConnectHandler(func(*nats.Conn) { outcome <- nil }),
			nats.ClosedHandler(func(*nats.Conn) { outcome <- errors.New("the client has given up") }))
		noError(t, err)
		defer conn.Close()
		noError(t, receive(t, "the connection", outcome))
	})
}
