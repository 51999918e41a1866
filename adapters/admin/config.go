package admin

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// DefaultListen is where a Server listens unless Config says otherwise.
const DefaultListen = "127.0.0.1:9180"

// The limits on clients that are slow or send too much, and on how long an answer under way may hold up the end.
const (
	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	writeTimeout  = 30 * time.Second
	idleTimeout   = time.Minute
	headerLimit   = 16 << 10
	endTimeout    = 2 * time.Second
)

// Config is how a Server serves and where it asks. The zero value is good: a page whose function is nil is empty. The
// functions may be called by many goroutines at once.
type Config struct {
	Listen   string       // host:port, DefaultListen
	Listener net.Listener // instead of Listen, already listening; Serve closes it

	Instance string // of the process, for /status

	Metrics   prometheus.Gatherer // /metrics
	Frontends func() any          // a list, shown as JSON in /status
	Denials   func() []sdk.Denial // /validators/denials, the newest last

	// Uses answers /uses for a client with these identities; nil: there is no such page.
	Uses func(ctx context.Context, who []sdk.Identity) ([]usage.Use, error)

	// ClusterDenials answers /validators/denials/cluster for a login, which may be empty; nil: there is no such page.
	ClusterDenials func(ctx context.Context, user, password string) sdk.ClusterDenials

	// DenialCounts answers /validators/denials/counts for proved identities, or for a login that is no account; nil: there is
	// no such page.
	DenialCounts func(ctx context.Context, who []sdk.Identity, user, password string) sdk.DenialCounts

	// Vitals returns what the members say about their health, shown as JSON in /vitals; nil: there is no such page.
	Vitals func(ctx context.Context) any

	// Remarks returns lines for /readyz about faults that do not keep the node from serving; nil: there are none.
	Remarks func() []string
	// HasUnreadChanges reports, for /readyz?vote, whether the node has the unread changes of subscriptions; nil: it has.
	HasUnreadChanges func() bool
	// CheckFrontends returns an error for /readyz?frontends while a frontend has never started; nil: all have started.
	// withCause says that the client may see the frontend's own message.
	CheckFrontends func(withCause bool) error

	Commands Commands // /commands; nil: there are none

	// Profiles answers the requests of superusers below /debug/pprof/; nil: there are no such pages.
	Profiles http.Handler

	// Top counts for a while what clients do, for /top; nil: there is no such page. With paths it counts requests by path,
	// too.
	Top func(ctx context.Context, during time.Duration, paths bool) any

	// Account logs in to an account, and returns all identities that follow; the errors are those of sdk.LogIn. Super and
	// Logins get only the names without an account. Nil: there are no accounts.
	Account func(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error)
	// HasProviders reports whether Account knows an OpenID Connect provider now. If not, or if it is nil, the server ignores a
	// bearer token that is not one of Grove.
	HasProviders func() bool
	// AccountDenials is ClusterDenials for the identities that Account has returned. Account and Teams need it.
	AccountDenials func(ctx context.Context, who []sdk.Identity) sdk.ClusterDenials

	// Validators returns the rules that a login with these identities may see, shown as JSON in /validators.
	Validators func(who []sdk.Identity) any
	// Replays reports whether an account may see in /feed what it may read; nil: none may.
	Replays func(ctx context.Context, who []sdk.Identity) bool

	// Teams hides the names of teams from most clients; nil: every client sees them, and a certificate is no login.
	Teams *Teams
	// RequireLogin refuses a request that has neither a verified client certificate nor a right password or token.
	RequireLogin bool
	// OpenMonitoring exempts /healthz, /readyz and /metrics from RequireLogin.
	OpenMonitoring bool

	Super  func(user, password string) bool // the login may see /feed, the profiles and the paths of /top; nil: no login may
	Logins sdk.LoginGuard                   // logs, counts and slows down failed logins; nil: nothing does

	Logger *slog.Logger // slog.Default
}

func (c Config) withDefaults() Config {
	c.Listen = cmp.Or(c.Listen, DefaultListen)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if c.Frontends == nil {
		c.Frontends = nothing
	}
	if c.CheckFrontends == nil {
		c.CheckFrontends = func(bool) error { return nil }
	}
	if c.Validators == nil {
		c.Validators = func([]sdk.Identity) any { return nothing() }
	}
	if c.Super == nil {
		c.Super = func(string, string) bool { return false }
	}
	if c.Denials == nil {
		c.Denials = func() []sdk.Denial { return nil }
	}
	return c
}

func nothing() any { return []any{} }
