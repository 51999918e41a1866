package embedded

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// These tests guard rows of adapters/nats/INTERNALS.md.

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// loggedLines is a log handler that offers the records whose message has a word.
type loggedLines struct {
	slog.Handler
	word    string
	records chan slog.Record
}

func (l loggedLines) Enabled(context.Context, slog.Level) bool { return true }
func (l loggedLines) WithAttrs([]slog.Attr) slog.Handler       { return l }

func (l loggedLines) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, l.word) {
		select {
		case l.records <- r:
		default:
		}
	}
	return nil
}

// failedLogins is a guard that offers the attempts that have failed.
type failedLogins struct {
	sdk.LoginGuard
	attempts chan sdk.LoginAttempt
}

func (g failedLogins) Admit(_ context.Context, attempt sdk.LoginAttempt, failure error) error {
	if failure != nil {
		g.attempts <- attempt
	}
	return failure
}

func receive[T any](t *testing.T, what string, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(time.Minute):
		t.Fatal("waited too long for ", what)
	}
	return value
}

func TestLineOfAWrongPasswordIsLeftToTheGuard(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		lines := loggedLines{slog.DiscardHandler, server.ErrAuthentication.Error(), make(chan slog.Record, 1)}
		guard := failedLogins{attempts: make(chan sdk.LoginAttempt, 1)}
		s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove", Users: []string{"ann:secret"}, Guard: guard}, slog.New(lines), nil)
		noError(t, err)
		defer s.Stop()
		if _, err := natstest.Connect(s.ClientURL(), nats.UserInfo("ann", "wrong"), nats.Timeout(time.Minute)); !errors.Is(err, nats.ErrAuthorization) {
			t.Fatalf("a wrong password gives %v", err)
		}
		if line := receive(t, "the line", lines.records).Message; !s.log.leaveToGuard(line) {
			t.Errorf("the log does not recognize %q", line)
		}
	})
}

func TestGuardLearnsOfAMissingCertificateFromTheLog(t *testing.T) {
	web := httptest.NewTLSServer(nil) // only for its certificate
	web.Close()
	natstest.Run(t, func(t *testing.T) {
		guard := failedLogins{attempts: make(chan sdk.LoginAttempt, 1)}
		s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove", Guard: guard}, slog.New(slog.DiscardHandler), func(o *server.Options) error {
			o.TLSConfig = &tls.Config{Certificates: web.TLS.Certificates, ClientAuth: tls.RequireAndVerifyClientCert}
			return nil
		})
		noError(t, err)
		defer s.Stop()
		if _, err := natstest.Connect(s.ClientURL(), nats.Secure(&tls.Config{InsecureSkipVerify: true}), nats.Timeout(time.Minute)); err == nil {
			t.Fatal("a client without a certificate has connected")
		}
		if got := receive(t, "the attempt", guard.attempts); got.Mechanism != sdk.MechanismCertificate || got.Address != "127.0.0.1" {
			t.Errorf("the guard has got %+v", got)
		}
	})
}

func TestServerRefusesADivertedSubjectForAReply(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
		noError(t, err)
		defer s.Stop()
		for reply, refused := range map[string]bool{"inbox": false, s.diversion.held + "INFO": true, s.diversion.pass + "INFO": true} {
			conn, err := natstest.Connect(s.ClientURL(), nats.Timeout(time.Minute), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			noError(t, err)
			noError(t, errors.Join(conn.PublishRequest("question", reply, nil), conn.FlushTimeout(time.Minute)))
			if err := conn.LastError(); errors.Is(err, nats.ErrPermissionViolation) != refused {
				t.Errorf("the reply subject %s gives %v", reply, err)
			}
			conn.Close()
		}
	})
}
