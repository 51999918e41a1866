package logins

import (
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// MetricName is the name under which a Guard reports its counts as an [sdk.Meter].
const MetricName = "login_failures_total"

const (
	logInterval = time.Second // between two lines in the log, after Burst of them
	maxUserText = 128         // bytes of a user's name in the log
	maxWhyText  = 1024        // bytes of a reason
)

var errWrongPassword = errors.New("the password is wrong; the client continues without the rights of this user")

// Guard implements [sdk.LoginGuard].
type Guard struct {
	log           func() *slog.Logger
	wrongPassword func(mechanism, user, password string) bool
	seed          maphash.Seed

	mu       sync.Mutex // guards the fields below
	fresh    throttle
	resumed  throttle // for the logins of resumed sessions
	failures map[source]int64
	lines    allowance // of the log
	omitted  int       // failures since the last line that have none
}

// source holds the labels of a count.
type source struct{ frontend, mechanism string }

var (
	_ sdk.LoginGuard = (*Guard)(nil)
	_ sdk.Meter      = (*Guard)(nil)
)

// New returns a guard. It calls log for each line, because a plugin gets its logger late. wrongPassword reports whether the
// configuration has another password for a user; it may be nil if no frontend calls AdmitPassword.
func New(log func() *slog.Logger, wrongPassword func(mechanism, user, password string) bool) *Guard {
	return &Guard{
		log: log, wrongPassword: wrongPassword, seed: maphash.MakeSeed(), failures: make(map[source]int64),
		fresh: throttle{burst: Burst}, resumed: throttle{burst: ResumedBurst},
	}
}

// AdmitPassword implements [sdk.LoginGuard].
func (g *Guard) AdmitPassword(ctx context.Context, attempt sdk.LoginAttempt) error {
	if g.wrongPassword(attempt.Mechanism, attempt.User, attempt.Password) {
		return g.Admit(ctx, attempt, errWrongPassword)
	}
	return g.Admit(ctx, attempt, nil)
}

// Admit implements [sdk.LoginGuard]. It does not wait after a refused certificate, because the TLS library has already
// told the client.
func (g *Guard) Admit(ctx context.Context, attempt sdk.LoginAttempt, failure error) error {
	if attempt.Mechanism == sdk.MechanismCertificate {
		g.report(ctx, attempt, failure)
		return nil
	}
	wait, admitted := g.turn(attempt, failure != nil)
	var refusal error
	if !admitted {
		refusal, failure = sdk.ErrTooManyLogins, sdk.ErrTooManyLogins
	}
	if failure != nil {
		g.report(ctx, attempt, failure)
		wait = max(wait, FailureDelay)
	}
	if wait == 0 {
		return nil
	}
	select {
	case <-time.After(wait):
		return refusal
	case <-ctx.Done():
		return ctx.Err()
	}
}

// turn returns how long a login must wait, or false if it must be refused.
func (g *Guard) turn(attempt sdk.LoginAttempt, failed bool) (wait time.Duration, admitted bool) {
	if !mayBeGuess(attempt) {
		return 0, true
	}
	l := login{address: attempt.Address, user: maphash.String(g.seed, attempt.User), failed: failed}
	if attempt.Password != "" {
		l.password = maphash.Comparable(g.seed, [...]string{attempt.Mechanism, attempt.User, attempt.Password})
	}
	throttle := &g.fresh
	if attempt.Resumed {
		throttle = &g.resumed
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if wait, admitted = throttle.turn(l, time.Now()); !admitted && attempt.Optional {
		return MaxWait, true
	}
	return wait, admitted
}

// mayBeGuess reports whether a login depends on a password.
func mayBeGuess(attempt sdk.LoginAttempt) bool {
	switch attempt.Mechanism {
	case sdk.MechanismKerberos, sdk.MechanismNKey, sdk.MechanismToken:
		return false
	}
	if access.IsToken(attempt.Password) || access.IsAnyToken(attempt.User) { // some clients have no other field for a token
		return false
	}
	return attempt.User != "" || attempt.Password != ""
}

// report counts a failure, and logs it unless there have been too many lines. The next line then says how many are missing.
func (g *Guard) report(ctx context.Context, attempt sdk.LoginAttempt, failure error) {
	if failure == nil {
		return
	}
	level, omitted := g.count(source{attempt.Frontend, attempt.Mechanism})
	args := []any{
		"frontend", attempt.Frontend, "mechanism", attempt.Mechanism, "remote", attempt.Address,
		"user", shorten(hideTokens(attempt.User), maxUserText), "why", shorten(hideTokens(failure.Error()), maxWhyText),
	}
	if omitted > 0 {
		args = append(args, "omitted", omitted)
	}
	g.log().Log(ctx, level, "login refused", args...)
}

// count counts a failure. It returns the level of its line, and how many failures before it had no warning.
func (g *Guard) count(from source) (level slog.Level, omitted int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.failures[from]++
	now := time.Now()
	if g.lines.wait(now, Burst, logInterval) > 0 {
		g.omitted++
		return slog.LevelDebug, 0
	}
	g.lines.take(now, logInterval)
	omitted, g.omitted = g.omitted, 0
	return slog.LevelWarn, omitted
}

// Expect makes the counts of a frontend start at 0, so that Prometheus sees the first failure as an increase.
func (g *Guard) Expect(frontend string, mechanisms ...string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, mechanism := range mechanisms {
		g.failures[source{frontend, mechanism}] += 0
	}
}

// Metrics implements [sdk.Meter]: it returns the number of failed logins of each frontend and mechanism.
func (g *Guard) Metrics() (metrics []sdk.Metric) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for from, count := range g.failures {
		labels := map[string]string{"frontend": from.frontend, "mechanism": from.mechanism}
		metrics = append(metrics, sdk.Metric{Name: MetricName, Labels: labels, Value: float64(count)})
	}
	return metrics
}

var tokenPattern = regexp.MustCompile(`grove_[0-9a-f]{64}`)

// hideTokens replaces each token of Grove with its ID. Some clients send a token as the name of the user.
func hideTokens(text string) string {
	return tokenPattern.ReplaceAllStringFunc(text, func(token string) string { return "token " + access.TokenID(access.HashToken(token)) })
}

func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}
