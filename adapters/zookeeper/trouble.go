package zookeeper

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
)

// tell counts and logs why a connection is over.
func (s *Server) tell(ctx context.Context, c *conn, what string, why error) {
	count, blame := &s.stats.Malformed, s.cfg.Metrics.Malformed
	switch {
	case errors.Is(why, errTooMany), errors.Is(why, sdk.CodeQuotaExceeded): // the second for the sessions of a user
		count, blame = &s.stats.Refused, s.cfg.Metrics.Refused
	case errors.Is(why, sdk.ErrRevoked):
		s.log.InfoContext(ctx, "connection closed, because its login was revoked or has changed", "remote", c.socket.RemoteAddr(), "user", c.auth.user)
		return
	case errors.Is(why, errSlow), errors.Is(why, sdk.ErrOverwhelmed), errors.Is(why, errWatchesLate):
		count, blame = &s.stats.Slow, s.cfg.Metrics.Slow
	case isFrameError(why), errors.Is(why, wire.ErrMalformed), errors.Is(why, errClientTLS), errors.Is(why, errClientPlain):
	case errors.Is(why, errLongXids), errors.Is(why, errOtherProtocol):
	case errors.Is(why, errHandshakeTLS) && sdk.ReportCertificate(s.cfg.Logins, s.Name(), c.address, why):
		return
	case errors.Is(why, os.ErrDeadlineExceeded) && !c.dismissed.Load(): // only the handshake has one for reading
		s.stats.NoHandshake.Add(1)
		fallthrough
	case errors.Is(why, errHandshakeTLS):
		s.complain(ctx, c, what, why)
		return
	default:
		s.log.DebugContext(ctx, what, "remote", c.socket.RemoteAddr(), "why", why)
		return
	}
	count.Add(1)
	blame.Add(1)
	s.complain(ctx, c, what, why)
}

// complain logs what a client did wrong: a warning is worth it, but not many.
func (s *Server) complain(ctx context.Context, c *conn, what string, why error) {
	level := slog.LevelWarn
	if !s.complaints.allow(c.address, time.Now()) {
		level = slog.LevelDebug
	}
	args := []any{"remote", c.socket.RemoteAddr(), "why", why}
	if key := settingOf(why); key != "" {
		args = append(args, "setting", key)
	}
	s.log.Log(ctx, level, what, args...)
}

func isFrameError(err error) bool {
	frame := new(wire.FrameError)
	return errors.As(err, &frame)
}
