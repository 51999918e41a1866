package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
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

const (
	complaintEvery = time.Second
	maxComplaints  = 1024 // addresses remembered at once
)

// complaints keeps the log readable: one line a second for each address, and none for more addresses than it can
// remember.
type complaints struct {
	mu   sync.Mutex // guards last
	last map[string]time.Time
}

// allow reports whether a line about the address may be written now.
func (c *complaints) allow(address string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.last[address]) < complaintEvery {
		return false
	}
	if len(c.last) >= maxComplaints {
		c.forget(now)
	}
	if len(c.last) >= maxComplaints {
		return false
	}
	if c.last == nil {
		c.last = make(map[string]time.Time)
	}
	c.last[address] = now
	return true
}

func (c *complaints) forget(now time.Time) {
	for address, at := range c.last {
		if now.Sub(at) >= complaintEvery {
			delete(c.last, address)
		}
	}
}

// settingOf is the configuration key for which a connection or request was refused; "" if no key allows it.
func settingOf(why error) string {
	if frame, ok := errors.AsType[*wire.FrameError](why); ok {
		if frame.Length < 0 || frame.Limit == maxGreeting || frame.Limit == maxWatchesFrame {
			return ""
		}
		return "zookeeper.max_frame"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](why); ok {
		return "tls.client_ca"
	}
	switch {
	case errors.Is(why, errTooManyInAll):
		return "zookeeper.max_connections"
	case errors.Is(why, errTooManyEach):
		return "zookeeper.max_per_address"
	case errors.Is(why, errUserSessions):
		return "session.max_per_user"
	case errors.Is(why, errAuthRequired):
		return "zookeeper.require"
	case errors.Is(why, errNoKerberos):
		return "kerberos.keytab"
	case errors.Is(why, errSlow):
		return "zookeeper.write_timeout"
	case errors.Is(why, errHandshakeTLS) && strings.Contains(why.Error(), "client didn't provide a certificate"):
		return "tls.client_auth" // crypto/tls has no type for this error
	}
	return ""
}
