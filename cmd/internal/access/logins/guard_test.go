package logins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// newGuard returns a guard for which every user has the password "right", and its log.
func newGuard() (*Guard, *strings.Builder) {
	text := new(strings.Builder)
	log := slog.New(slog.NewTextHandler(text, nil))
	return New(func() *slog.Logger { return log }, func(_, _, password string) bool { return password != "right" }), text
}

// try logs in, and returns how long that took.
func try(g *Guard, address, user, password string) (time.Duration, error) {
	began := time.Now()
	err := g.AdmitPassword(context.Background(), sdk.LoginAttempt{Frontend: "f", Mechanism: "m", Address: address, User: user, Password: password})
	return time.Since(began), err
}

// exhaust starts wrong logins until the next one would be refused. The caller must call wait.
func exhaust(g *Guard, address, user string) (wait func()) {
	var running sync.WaitGroup
	for i := range 2 * Burst {
		running.Go(func() { _, _ = try(g, address, user, fmt.Sprint("guess", i)) })
	}
	synctest.Wait()
	return running.Wait
}

func TestOnlyAFailureWaitsAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newGuard()
		for password, want := range map[string]time.Duration{"guess": FailureDelay, "right": 0} {
			if took, err := try(g, "10.0.0.1", "ann", password); took != want || err != nil {
				t.Errorf("%s: %v, %v", password, took, err)
			}
		}
	})
}

func TestParallelConnectionsGetNoMoreTries(t *testing.T) {
	for _, connections := range []int{1, 200} {
		synctest.Test(t, func(t *testing.T) {
			g, log := newGuard()
			var checked, all atomic.Int64
			var running sync.WaitGroup
			end := time.Now().Add(time.Minute)
			for range connections {
				running.Go(func() {
					for time.Now().Before(end) {
						if _, err := try(g, "10.0.0.1", "ann", fmt.Sprint("open-sesame", all.Add(1))); err == nil {
							checked.Add(1)
						}
					}
				})
			}
			running.Wait()
			if n := checked.Load(); n < 120 || n > 132 {
				t.Errorf("%d connections tried %d passwords in a minute", connections, n)
			}
			if got := g.Metrics(); len(got) != 1 || got[0].Value != float64(all.Load()) {
				t.Errorf("%d failures: %v", all.Load(), got)
			}
			text := log.String()
			if lines := strings.Count(text, "\n"); lines > 71 || !strings.Contains(text, "omitted=") || strings.Contains(text, "sesame") {
				t.Errorf("%d lines:\n%s", lines, text)
			}
		})
	}
}

// A quick answer must not give the right password away, and no other client waits.
func TestWhoWaitsDuringFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newGuard()
		defer exhaust(g, "10.0.0.1", "ann")()
		defer exhaust(g, "2001:db8::1", "ann")()
		for _, other := range [][2]string{{"10.0.0.1", "bob"}, {"10.0.0.2", "ann"}, {"2001:db8:0:1::1", "ann"}} {
			if took, err := try(g, other[0], other[1], "right"); took != 0 || err != nil {
				t.Errorf("%v: %v, %v", other, took, err)
			}
		}
		for _, address := range []string{"::ffff:10.0.0.1", "2001:db8::2"} {
			if _, err := try(g, address, "ann", "right"); !errors.Is(err, sdk.ErrTooManyLogins) {
				t.Errorf("%s: %v", address, err)
			}
		}
		time.Sleep(Interval)
		if took, err := try(g, "10.0.0.1", "ann", "right"); took == 0 || took > MaxWait || err != nil {
			t.Errorf("in its turn: %v, %v", took, err)
		}
		if took, err := try(g, "10.0.0.1", "ann", "right"); took != 0 || err != nil {
			t.Errorf("afterwards: %v, %v", took, err)
		}
	})
}

// While 50 clients with a wrong configuration try again and again, a correct one at their address gets in.
func TestNeighboursWithAWrongConfiguration(t *testing.T) {
	type attempt = sdk.LoginAttempt
	for name, test := range map[string]struct {
		wrong, right attempt
		waits        time.Duration
	}{
		"a broken keytab":    {wrong: attempt{Mechanism: sdk.MechanismKerberos}, right: attempt{Mechanism: sdk.MechanismKerberos}},
		"a wrong signature":  {wrong: attempt{Mechanism: sdk.MechanismNKey, User: "U"}, right: attempt{Mechanism: sdk.MechanismNKey, User: "U"}},
		"a token, and guest": {wrong: attempt{Mechanism: sdk.MechanismPassword}, right: attempt{Mechanism: sdk.MechanismPassword}},
		"an old password":    {wrong: attempt{User: "ann", Password: "old"}, right: attempt{User: "ann", Password: "right"}},
		"a resumed session":  {wrong: attempt{User: "ann"}, right: attempt{User: "ann", Resumed: true}},
		"sasl.allow_failed":  {wrong: attempt{User: "ann", Optional: true}, right: attempt{User: "ann", Optional: true}, waits: MaxWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, _ := newGuard()
			var failures, refused atomic.Int64
			var running sync.WaitGroup
			end := time.Now().Add(10 * time.Second)
			for range 50 {
				running.Go(func() {
					for ; time.Now().Before(end); failures.Add(1) {
						if g.Admit(t.Context(), test.wrong, errWrongPassword) != nil {
							refused.Add(1)
						}
					}
				})
			}
			time.Sleep(5 * time.Second)
			synctest.Wait()
			began := time.Now()
			if err := g.Admit(t.Context(), test.right, nil); err != nil || time.Since(began) != test.waits {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
			running.Wait()
			if got := g.Metrics(); len(got) != 1 || got[0].Value != float64(failures.Load()) || (refused.Load() > 0) != test.right.Resumed {
				t.Errorf("%s: %d failures, %d refused, counted %v", name, failures.Load(), refused.Load(), got)
			}
		})
	}
}

// When a member stops, the sessions with an old password return together with the others.
func TestResumedSessionsHaveALargerAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newGuard()
		admitted := 0
		for range 2 * ResumedBurst {
			if _, ok := g.turn(sdk.LoginAttempt{User: "ann", Resumed: true}, true); ok {
				admitted++
			}
		}
		if want := ResumedBurst + int(MaxWait/Interval); admitted != want {
			t.Errorf("%d logins were checked, want %d", admitted, want)
		}
	})
}

// If the guard remembered a password that it has refused, a second try would tell that it is wrong.
func TestRefusedPasswordIsRefusedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newGuard()
		defer exhaust(g, "10.0.0.1", "ann")()
		for range 2 {
			if _, err := try(g, "10.0.0.1", "ann", "another"); !errors.Is(err, sdk.ErrTooManyLogins) {
				t.Errorf("got %v", err)
			}
		}
	})
}

// Other names and addresses neither fill the memory, nor make the throttle forget a client that has failed often.
func TestMemoryIsBounded(t *testing.T) {
	th := throttle{burst: Burst}
	now := time.Unix(1e9, 0)
	for range 2 * Burst {
		th.turn(login{address: "10.0.0.1", failed: true}, now)
	}
	checked := 0
	for user := range uint64(1000) {
		if _, ok := th.turn(login{address: "10.0.0.1", user: user + 1, failed: true}, now); ok {
			checked++
		}
	}
	for i := range MaxAddresses + 100 {
		th.turn(login{address: fmt.Sprintf("10.1.%d.%d", i/256, i%256), failed: true}, now)
	}
	if users := len(th.origins[networkOf("10.0.0.1")].users); len(th.origins) > MaxAddresses || users > MaxUsers || checked > MaxUsers+2*Burst {
		t.Errorf("%d addresses, %d users, %d names tried", len(th.origins), users, checked)
	}
	if _, ok := th.turn(login{address: "10.0.0.1"}, now); ok {
		t.Error("the failures are forgotten")
	}
}

// recordingSession keeps the last operation.
type recordingSession struct {
	sdk.Session
	last sdk.Op
}

func (s *recordingSession) Submit(_ context.Context, _ uint64, op *sdk.Op) error {
	s.last = *op
	return nil
}

func TestSessionOfAPlugin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newGuard()
		defer exhaust(g, "10.0.0.1", "ann")()
		for address, want := range map[string]sdk.OpKind{"10.0.0.1": sdk.OpError, "10.0.0.2": sdk.OpAuth} {
			core := new(recordingSession)
			session := GuardSession(core, sdk.Login{Frontend: "p", Identities: []sdk.Identity{{Scheme: "ip", ID: address}}}, g)
			err := session.Submit(t.Context(), 1, &sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte("ann:right")})
			if err != nil || core.last.Kind != want || want == sdk.OpError && sdk.Code(core.last.Version) != sdk.CodeConnectionLoss {
				t.Errorf("%s: %v, %v", address, core.last.Kind, err)
			}
		}
	})
}

func TestLogHasOnlyTheIDOfAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, log := newGuard()
		token, hash := access.NewToken()
		_ = g.Admit(t.Context(), sdk.LoginAttempt{User: token}, fmt.Errorf("the user %q is unknown", token))
		if strings.Contains(log.String(), token) || strings.Count(log.String(), access.TokenID(hash)) != 2 {
			t.Error(log)
		}
	})
}
