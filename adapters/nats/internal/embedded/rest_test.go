package embedded

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// A resting server stores nothing and counts only real clients. After Wake its client has JetStream on the same connection.
func TestRestingServerWakesUnderItsClient(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var logins atomic.Int32
		dir := t.TempDir()
		s, err := Start(Config{
			Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, Subject: "grove", Users: []string{"ann:secret"},
			Rest: true, LoggedIn: func(bool) { logins.Add(1) },
		}, slog.New(slog.DiscardHandler), nil)
		check(err)
		defer s.Stop()
		connect := func(name, password string) (*nats.Conn, error) {
			return natstest.Connect(s.NATS.ClientURL(), nats.Name(name), nats.UserInfo("ann", password), nats.Timeout(time.Minute), nats.NoReconnect())
		}
		own, err := s.ConnectAsPublisher(nats.Timeout(time.Minute))
		check(err)
		defer own.Close()
		observer, err := connect(ObserverName, "secret")
		check(err)
		defer observer.Close()
		if _, err := connect("intruder", "wrong"); err == nil || logins.Load() != 0 {
			t.Fatalf("before the first client: %d logins, and a wrong password gives %v", logins.Load(), err)
		}
		client, err := connect("worker", "secret")
		check(err)
		defer client.Close()
		if _, err := os.Stat(filepath.Join(dir, "jetstream")); !os.IsNotExist(err) || logins.Load() != 1 || s.StoreError() != nil {
			t.Fatalf("while it rests: %d logins, its folder: %v, its health: %v", logins.Load(), err, s.StoreError())
		}
		_, err = s.TakeLoginAccount(true)
		check(err)

		check(s.Wake())
		js, err := jetstream.New(own, jetstream.WithDefaultTimeout(time.Minute))
		check(err)
		_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}})
		check(err)
		js, err = jetstream.New(client, jetstream.WithDefaultTimeout(time.Minute))
		check(err)
		_, err = js.Stream(t.Context(), "GROVE")
		check(err)
		if _, err := os.Stat(filepath.Join(dir, "jetstream")); err != nil || s.IsResting() {
			t.Errorf("after Wake: resting %v, its folder: %v", s.IsResting(), err)
		}
	})
}

// Logins get their accounts and their streams while JetStream starts. Nats-server then gives an account the same import in
// two goroutines, unless Wake keeps them apart, and the second one fails with "duplicate service import".
func TestServerWakesAmidLogins(t *testing.T) {
	for range 10 {
		natstest.Run(t, func(t *testing.T) {
			var log bytes.Buffer
			s, err := Start(Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove", Rest: true},
				slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})), nil)
			if err != nil {
				t.Fatal(err)
			}
			stream, err := s.StreamAccounts().Open(1)
			if err != nil {
				t.Fatal(err)
			}
			var logins, begun sync.WaitGroup
			for range 10 {
				begun.Add(1)
				logins.Go(func() {
					login, err := s.TakeForStream(1)
					begun.Done()
					for err == nil && s.IsResting() && !t.Failed() {
						login.Attach(stream)
					}
					if err != nil {
						t.Error(err)
					}
				})
			}
			begun.Wait()
			if err := s.Wake(); err != nil {
				t.Error(err)
			}
			logins.Wait()
			s.Stop()
			if log.Len() > 0 {
				t.Error(log.String())
			}
		})
	}
}
