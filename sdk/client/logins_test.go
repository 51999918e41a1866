package client

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// awaitSecret gives the next connection its session, and expects a login with a secret.
func (s *server) awaitSecret(secret string) *peer {
	s.t.Helper()
	p, _ := s.accept()
	if _, op := p.welcome(10 * time.Second).expect(sdk.OpAuth); string(op.Data) != secret {
		s.t.Errorf("the secret is %s, want %s", op.Data, secret)
	}
	return p
}

func (p *peer) answerSecret(code sdk.Code) *peer {
	p.reply(wire.XidGrove, sdk.Message{Kind: sdk.OpAuth, Code: code})
	return p
}

func TestSessionOutlivesItsTokens(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, file := newServer(t), filepath.Join(t.TempDir(), "token")
		write := func(token string) {
			if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		config := s.config()
		config.RenewAuth = SecretFile(sdk.SchemeAccount, file)
		if _, err := Dial(t.Context(), config); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("Dial without the file: %v", err)
		}
		write("first")
		ready := dial(t, config)
		p := s.awaitSecret("first").answerSecret(sdk.OK)
		c := <-ready

		write("second")
		p.nc.Close()
		p = s.awaitSecret("second")
		write("third") // while the server checks the second
		p.answerSecret(sdk.CodeAuthFailed)
		p = s.awaitSecret("third").answerSecret(sdk.OK)

		os.Remove(file)
		p.nc.Close()
		s.awaitSecret("third").answerSecret(sdk.OK).nc.Close()
		s.awaitSecret("third").answerSecret(sdk.CodeAuthFailed)
		<-c.Done()
		if err := c.Err(); !errors.Is(err, sdk.ErrRevoked) || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the client has ended with %v", err)
		}
	})
}

// Each connection renews the session, so a client whose logins get no answer must stop, or it keeps its locks for ever.
func TestLoginsWithoutAnAnswerEndTheClient(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := newServer(t)
		ready := dial(t, s.config(ann))
		p := s.awaitSecret("ann:secret").answerSecret(sdk.OK)
		c := <-ready
		p.nc.Close()
		for range minBrokenRounds { // an outage in between does not count
			s.awaitSecret("ann:secret").nc.Close()
			for end := time.Now().Add(time.Minute); time.Now().Before(end); {
				p, _ := s.accept()
				p.nc.Close()
			}
		}
		s.awaitSecret("ann:secret").nc.Close()
		began := time.Now()
		for time.Since(began) <= 10*time.Second {
			s.awaitSecret("ann:secret").nc.Close()
		}
		time.Sleep(longPause)
		if err := c.Err(); !errors.Is(err, sdk.CodeAuthFailed) {
			t.Errorf("the client has ended with %v", err)
		}
	})
}

// A server does not refuse a wrong password of the scheme digest, but asks for a login at the next request.
func TestDemandForALoginEndsTheClient(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, p, c := connected(t)
		xid, _ := p.expect(sdk.OpPing)
		p.reply(xid, sdk.Message{Kind: sdk.OpPing, Code: sdk.CodeAuthRequired})
		p.nc.Close()
		time.Sleep(time.Second)
		if err := c.Err(); !errors.Is(err, sdk.CodeAuthRequired) {
			t.Errorf("the client has ended with %v", err)
		}
	})
}
