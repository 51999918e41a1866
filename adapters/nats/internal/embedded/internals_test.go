package embedded

import (
	"context"
	"crypto/tls"
	"errors"
	"go/scanner"
	"go/token"
	"log/slog"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// These tests guard rows of adapters/nats/INTERNALS.md.

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serverTexts returns the string literals in the source of nats-server, with their quotes.
func serverTexts(t *testing.T) (texts []string) {
	out, err := exec.Command("go", "list", "-find", "-f", `{{.Dir}}{{range .GoFiles}}{{"\n"}}{{.}}{{end}}`, "github.com/nats-io/nats-server/v2/server").Output()
	noError(t, err)
	dir, files, _ := strings.Cut(string(out), "\n")
	for file := range strings.FieldsSeq(files) {
		source, err := os.ReadFile(filepath.Join(dir, file))
		noError(t, err)
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(file, -1, len(source)), source, nil, 0)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			if kind == token.STRING {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

// Only races and rare failures make the server use these texts, so the test looks for them in its source.
func TestServerHasTheTextsThatGroveExpects(t *testing.T) {
	texts := serverTexts(t)
	health := []string{`"stream ` + writeError, `"node ` + writeError, `"consumer ` + writeError, "meta layer " + writeError}
	files := []string{`"__new_msgs__"`, `"tav.idx"`, `"peers.idx"`, `"commit.idx"`, `"sources.db"`, `"thw.db"`, `"sched.db"`} // of package store
	for _, part := range slices.Concat(harmlessTexts, health, files, []string{"Ignoring non-" + writeError}) {
		if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, part) }) {
			t.Errorf("nats-server has no text with %q", part)
		}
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
	lines := loggedLines{slog.DiscardHandler, server.ErrAuthentication.Error(), make(chan slog.Record, 1)}
	guard := failedLogins{attempts: make(chan sdk.LoginAttempt, 1)}
	s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove", Users: []string{"ann:secret"}, Guard: guard}, slog.New(lines), nil)
	noError(t, err)
	defer s.Stop()
	if _, err := nats.Connect(s.ClientURL(), nats.UserInfo("ann", "wrong"), nats.Timeout(time.Minute)); !errors.Is(err, nats.ErrAuthorization) {
		t.Fatalf("a wrong password gives %v", err)
	}
	if line := receive(t, "the line", lines.records).Message; !s.log.leaveToGuard(line) {
		t.Errorf("the log does not recognize %q", line)
	}
}

func TestGuardLearnsOfAMissingCertificateFromTheLog(t *testing.T) {
	web := httptest.NewTLSServer(nil) // only for its certificate
	web.Close()
	guard := failedLogins{attempts: make(chan sdk.LoginAttempt, 1)}
	s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove", Guard: guard}, slog.New(slog.DiscardHandler), func(o *server.Options) error {
		o.TLSConfig = &tls.Config{Certificates: web.TLS.Certificates, ClientAuth: tls.RequireAndVerifyClientCert}
		return nil
	})
	noError(t, err)
	defer s.Stop()
	if _, err := nats.Connect(s.ClientURL(), nats.Secure(&tls.Config{InsecureSkipVerify: true}), nats.Timeout(time.Minute)); err == nil {
		t.Fatal("a client without a certificate has connected")
	}
	if got := receive(t, "the attempt", guard.attempts); got.Mechanism != sdk.MechanismCertificate || got.Address != "127.0.0.1" {
		t.Errorf("the guard has got %+v", got)
	}
}

func TestServerRefusesADivertedSubjectForAReply(t *testing.T) {
	s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
	noError(t, err)
	defer s.Stop()
	for reply, refused := range map[string]bool{"inbox": false, s.diversion.held + "INFO": true, s.diversion.pass + "INFO": true} {
		conn, err := nats.Connect(s.ClientURL(), nats.Timeout(time.Minute), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		noError(t, err)
		noError(t, errors.Join(conn.PublishRequest("question", reply, nil), conn.FlushTimeout(time.Minute)))
		if err := conn.LastError(); errors.Is(err, nats.ErrPermissionViolation) != refused {
			t.Errorf("the reply subject %s gives %v", reply, err)
		}
		conn.Close()
	}
}
