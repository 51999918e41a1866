package admin_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func TestOnlyAWrongLoginIsUnauthorized(t *testing.T) {
	for why, want := range map[error]int{
		sdk.ErrWrongLogin: http.StatusUnauthorized, sdk.ErrTooManyLogins: http.StatusTooManyRequests, sdk.ErrNotServing: http.StatusServiceUnavailable,
	} {
		simtest.Run(t, func(t *testing.T) {
			url, _ := serve(t, admin.Config{Account: func(context.Context, sdk.Credentials) ([]sdk.Identity, error) { return nil, why }}, new(record))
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
