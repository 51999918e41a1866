package login

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const hashTime = 20 * time.Millisecond

// member has one processor. Every account has the password "right".
type member struct {
	Exchange
	hashed atomic.Int64
	down   atomic.Bool
	delay  time.Duration // of its answers
}

func newMember() *member {
	m := &member{Exchange: Exchange{Checker: New(Config{}), TLS: true}}
	c := m.Checker.hashes
	c.places, c.rests = make(chan struct{}, 1), true
	c.compare = func(_ *access.Password, secret string) bool {
		m.hashed.Add(1)
		<-time.After(hashTime)
		return secret == "right"
	}
	return m
}

func (m *member) logIn(ctx context.Context, account, secret string) bool {
	right, _ := m.Checker.hashes.matches(ctx, &access.Password{Hash: account}, &sdk.Credentials{Secret: secret})
	return right
}

// Call lets the member answer a question.
func (m *member) Call(ctx context.Context, _ string, _ question.Name, body []byte) ([]byte, error) {
	if m.down.Load() {
		return nil, errors.New("down")
	}
	if m.delay > 0 && !sleep.For(ctx, m.delay) {
		return nil, ctx.Err()
	}
	return m.Answer(ctx, body)
}

func (m *member) startBeside(t *testing.T, other *member) {
	m.Peers, m.Others = other, func() []string { return []string{"other"} }
	go m.Run(t.Context())
	synctest.Wait()
}

func TestQueueOfAMemberThatKnowsNoPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := newMember(), time.Now()
		var logins sync.WaitGroup
		for i := range 30 { // three clients for each of ten accounts
			logins.Go(func() {
				want := time.Duration(i%10*2+1) * hashTime // a rest follows each hash
				if !m.logIn(t.Context(), fmt.Sprint(i%10), "right") || time.Since(began) != want {
					t.Errorf("login %d has failed or taken %v, want %v", i, time.Since(began), want)
				}
			})
			synctest.Wait()
		}
		brief, cancel := context.WithTimeout(t.Context(), hashTime)
		defer cancel()
		if m.logIn(brief, "leaves", "right") {
			t.Error("a login that was given up has succeeded")
		}
		logins.Wait()
		if m.hashed.Load() != 10 || len(m.Checker.hashes.awaited) > 0 {
			t.Errorf("%d hashes, and %d results are awaited", m.hashed.Load(), len(m.Checker.hashes.awaited))
		}
	})
}

func TestMembersShareRightPasswords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, started, ctx := newMember(), newMember(), t.Context()
		old.logIn(ctx, "ann", "right")
		old.logIn(ctx, "ann", "guess")
		old.down.Store(true)
		started.startBeside(t, old)
		old.down.Store(false)
		time.Sleep(2 * fetchInterval)
		if !started.logIn(ctx, "ann", "right") || started.hashed.Load() != 0 {
			t.Error("the member that has started does not know the password")
		}
		if !started.Checker.hashes.isGuess([]accounts.Password{{Password: access.Password{Hash: "ann"}}}, "guess") {
			t.Error("the member that has started does not recognize a guess")
		}
		if started.logIn(ctx, "ann", "guess") || started.logIn(ctx, "bob", "guess") || !started.logIn(ctx, "bob", "right") || started.hashed.Load() != 3 {
			t.Error("the fingerprint has served for another password or account")
		}
		synctest.Wait()
		if !old.logIn(ctx, "bob", "right") || old.hashed.Load() != 2 || old.logIn(ctx, "bob", "guess") {
			t.Error("the other member has not learned exactly the right password")
		}
		if _, err := old.Answer(ctx, make([]byte, 33)); err == nil {
			t.Error("a damaged list was accepted")
		}
	})
}

func TestNoFingerprintTravelsWithoutTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plain, other := newMember(), newMember()
		plain.TLS = false
		plain.logIn(t.Context(), "ann", "right")
		plain.startBeside(t, other)
		other.startBeside(t, plain)
		if len(other.Checker.hashes.allRight()) > 0 {
			t.Error("the member has given a fingerprint away")
		}
		if _, err := plain.Answer(t.Context(), make([]byte, 32)); !errors.Is(err, errNoTLS) {
			t.Errorf("a fingerprint from the network gives %v", err)
		}
	})
}

func TestLongestListOfPasswordsCrossesASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, started := newMember(), newMember()
		old.logIn(t.Context(), "ann", "right")
		old.delay = 51 * time.Second // 6 MiB at 1 Mbit/s
		started.startBeside(t, old)
		time.Sleep(3 * old.delay)
		if !started.logIn(t.Context(), "ann", "right") || started.hashed.Load() != 0 {
			t.Error("the member that has started does not know the password")
		}
	})
}
