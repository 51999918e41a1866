package admin_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestOnlyAWrongLoginIsUnauthorized(t *testing.T) {
	for why, want := range map[error]int{
		sdk.ErrWrongLogin: http.StatusUnauthorized, sdk.ErrTooManyLogins: http.StatusTooManyRequests, sdk.ErrNotServing: http.StatusServiceUnavailable,
	} {
		simtest.Run(t, func(t *testing.T) {
			url, _ := serve(t, admin.Config{Account: func(context.Context, sdk.Credentials) ([]sdk.Identity, error) { return nil, why }}, host{status: serving})
			r := http.Request{Header: http.Header{}}
			r.SetBasicAuth("ann", "secret")
			for _, page := range []string{"/validators", "/feed"} {
				if got, body := ask(t, http.MethodGet, url+page, r.Header); got != want {
					t.Errorf("%s, %v: %d %s", page, why, got, body)
				}
			}
		})
	}
}

// A single server holds a login while it replays its log. Other members refuse the login.
func TestProbesOfAMemberThatCannotCheckTheLogin(t *testing.T) {
	for _, holds := range []bool{false, true} {
		simtest.Run(t, func(t *testing.T) {
			logIn := func(ctx context.Context, _ sdk.Credentials) ([]sdk.Identity, error) {
				if holds {
					<-ctx.Done()
					return nil, errors.Join(sdk.ErrNotServing, ctx.Err())
				}
				return nil, sdk.ErrNotServing
			}
			starting := func() (sdk.Status, error) { return sdk.Status{Why: "a secret"}, nil }
			url, _ := serve(t, admin.Config{RequireLogin: true, Account: logIn}, host{status: starting})
			r := http.Request{Header: http.Header{}}
			r.SetBasicAuth("ann", "a-password")
			for page, limit := range map[string]time.Duration{"/readyz": time.Second, "/status": 5 * time.Second, "/metrics": 5 * time.Second} {
				begun := time.Now()
				code, body := ask(t, http.MethodGet, url+page, r.Header)
				if code != http.StatusServiceUnavailable || !strings.HasPrefix(body, "server is not serving") || strings.Contains(body, "secret") ||
					time.Since(begun) >= limit {
					t.Errorf("%s after %v: %d %s", page, time.Since(begun), code, body)
				}
			}
			begun := time.Now()
			if code, body := ask(t, http.MethodGet, url+"/healthz", r.Header); code != http.StatusOK || time.Since(begun) >= time.Second {
				t.Errorf("/healthz after %v: %d %s", time.Since(begun), code, body)
			}
			if code, _ := get(t, url+"/healthz"); code != http.StatusUnauthorized {
				t.Errorf("/healthz without a login: %d", code)
			}
		})
	}
}
