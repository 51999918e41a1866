package admin_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestOnlySuperusersGetProfiles(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		cfg := admin.Config{Profiles: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		open, _ := serve(t, cfg, host{status: serving})
		cfg.Super = func(user, password string) bool { return user == "super" && password == "right" }
		cfg.Account = func(_ context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
			switch {
			case c.User == "super":
				return nil, sdk.ErrNoAccount
			case c.Secret != "right":
				return nil, sdk.CodeAuthFailed
			case c.User == "admin":
				return []sdk.Identity{sdk.Super}, nil
			}
			return []sdk.Identity{{Scheme: "sasl", ID: c.User}}, nil
		}
		secured, _ := serve(t, cfg, host{status: serving})
		as := func(login, url string) string { return strings.Replace(url, "//", "//"+login+"@", 1) }
		for url, want := range map[string]int{
			open: 401, as("super:right", open): 401, secured: 401, as("ann:right", secured): 401,
			as("admin:wrong", secured): 401, as("super:wrong", secured): 401,
			as("admin:right", secured): 200, as("super:right", secured): 200,
		} {
			for page, method := range map[string]string{"heap": "GET", "nats/profile": "GET", "symbol": "POST", "nats/symbol": "POST"} {
				got, _ := ask(t, method, url+"/debug/pprof/"+page, http.Header{})
				if got != want {
					t.Errorf("%s at %s: status %d, want %d", page, url, got, want)
				}
			}
		}
	})
}
