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
		if _, err := natstest.Connect(s.NATS.ClientURL(), nats.UserInfo("ann", "wrong"), nats.Timeout(time.Minute)); !errors.Is(err, nats.ErrAuthorization) {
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
		if _, err := natstest.Connect(s.NATS.ClientURL(), nats.Secure(&tls.Config{InsecureSkipVerify: true}), nats.Timeout(time.Minute)); err == nil {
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
			conn, err := natstest.Connect(s.NATS.ClientURL(), nats.Timeout(time.Minute), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			noError(t, err)
			noError(t, errors.Join(conn.PublishRequest("question", reply, nil), conn.FlushTimeout(time.Minute)))
			if err := conn.LastError(); errors.Is(err, nats.ErrPermissionViolation) != refused {
				t.Errorf("the reply subject %s gives %v", reply, err)
			}
			conn.Close()
		}
	})
}

func TestFirstMatchingMappingWins(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
		noError(t, err)
		defer s.Stop()
		noError(t, s.NATS.GlobalAccount().AddMapping("from.bucket.>", "to.first.>"))
		noError(t, s.NATS.GlobalAccount().AddMapping("from.>", "to.second.>"))
		conn, err := natstest.Connect(s.NATS.ClientURL(), nats.Timeout(time.Minute))
		noError(t, err)
		defer conn.Close()
		heard := make(chan *nats.Msg, 1)
		_, err = conn.ChanSubscribe("to.>", heard)
		noError(t, err)
		for range 20 { // a random choice would show
			noError(t, conn.Publish("from.bucket.key", nil))
			if got := receive(t, "the message", heard).Subject; got != "to.first.key" {
				t.Fatalf("the message arrives on %s", got)
			}
		}
	})
}

func TestStreamedExportKeepsAReplyMappingForTwoToFourMinutes(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		config := Config{Listen: "127.0.0.1:0", Subject: "grove", JetStream: true, StoreDir: t.TempDir()}
		s, err := Start(config, slog.New(slog.DiscardHandler), nil)
		noError(t, err)
		defer s.Stop()
		stream, err := s.StreamAccounts().Open(1)
		noError(t, err)
		exporter := stream.account
		noError(t, exporter.AddServiceExportWithResponse("pull", server.Streamed, nil))
		noError(t, s.NATS.GlobalAccount().AddServiceImport(exporter, "pull", "pull"))
		service, _, err := s.ConnectPipeTo(exporter.Name)
		noError(t, err)
		defer service.Close()
		_, err = service.Subscribe("pull", func(m *nats.Msg) { _ = m.Respond([]byte("job")) }) // an empty reply would be the last
		noError(t, errors.Join(err, service.Flush()))
		conn, err := natstest.Connect(s.NATS.ClientURL(), nats.Timeout(time.Minute))
		noError(t, err)
		defer conn.Close()
		_, err = conn.Request("pull", nil, time.Minute)
		noError(t, err)
		if time.Sleep(2*time.Minute - time.Second); exporter.NumPendingAllResponses() != 1 {
			t.Error("the mapping is gone before 2 minutes")
		}
		if time.Sleep(2*time.Minute + 2*time.Second); exporter.NumPendingAllResponses() != 0 {
			t.Error("the mapping is still there after 4 minutes")
		}
	})
}
