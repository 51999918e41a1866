package recipes_test

import (
	"errors"
	"log"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

const (
	cr   = sdk.PermCreate | sdk.PermRead
	cdrw = sdk.PermAll &^ sdk.PermAdmin
)

func allow(login string, perms sdk.Perm) sdk.ACL {
	if login == "" {
		return sdk.ACL{Perms: perms, Identity: sdk.Anyone}
	}
	return sdk.ACL{Perms: perms, Identity: digest.Identity([]byte(login))}
}

// tenants has a server with the node /team, and collects the warnings.
type tenants struct {
	*testing.T
	login    func(login string) *client.Client
	warnings *strings.Builder
}

func withTenants(t *testing.T, acl []sdk.ACL, story func(tenants)) {
	s := tenants{warnings: new(strings.Builder)}
	defer log.SetOutput(log.Writer())
	log.SetOutput(s.warnings)
	synctest.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		s.T, s.login = t, func(login string) *client.Client {
			config := server.Config(login)
			config.Auth = []client.Credential{{Scheme: "digest", Secret: []byte(login)}}
			c, err := client.Dial(t.Context(), config)
			s.check(c, err)
			t.Cleanup(func() { _ = c.Close() })
			return c
		}
		s.check(s.login("admin:a").Create(t.Context(), "/team", nil, sdk.ModePersistent, acl))
		story(s)
	})
}

func (s tenants) check(_ any, err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

// share lets each client hold a lock and finish a job in turn.
func (s tenants) share(acl []sdk.ACL, clients ...*client.Client) {
	ctx := s.Context()
	for _, c := range clients {
		hold, err := (&recipes.Lock{Client: c, Path: "/team/locks/db", ACL: acl}).Try(ctx)
		s.check(hold, err)
		s.check(nil, hold.Release(ctx))
		s.check((&recipes.Queue{Client: clients[0], Path: "/team/jobs", ACL: acl}).Put(ctx, []byte("secret")))
		job, err := (&recipes.Queue{Client: c, Path: "/team/jobs", ACL: acl}).Take(ctx)
		s.check(job, err)
		s.check(nil, job.Done(ctx))
	}
}

// TestALockThatWasGrantedCanBeReleased: so can a job be finished, and a stranger gets in only after a warning.
func TestALockThatWasGrantedCanBeReleased(t *testing.T) {
	admin := allow("admin:a", sdk.PermAll)
	for name, c := range map[string]struct {
		acl   []sdk.ACL
		other string
		warns bool
	}{
		"all that is needed": {[]sdk.ACL{admin, allow("app:a", cdrw)}, "admin:a", false},
		"no delete":          {[]sdk.ACL{admin, allow("app:a", cr|sdk.PermWrite)}, "admin:a", true},
		"public":             {[]sdk.ACL{admin, allow("", cr)}, "admin:a", false},
		"two entries":        {[]sdk.ACL{allow("", sdk.PermRead), allow("app:a", sdk.PermCreate|sdk.PermWrite)}, "app:a", false},
		"all may create":     {[]sdk.ACL{allow("", sdk.PermCreate), allow("app:a", sdk.PermRead)}, "app:a", false},
		"only create":        {[]sdk.ACL{allow("", sdk.PermCreate)}, "bob:a", true},
		"two passwords":      {[]sdk.ACL{allow("app:a", cdrw), allow("app:b", cdrw)}, "app:b", false},
	} {
		t.Run(name, func(t *testing.T) {
			withTenants(t, c.acl, func(s tenants) {
				s.share(nil, s.login("app:a"), s.login(c.other))
				if warned := strings.Contains(s.warnings.String(), "open to all"); warned != c.warns {
					s.Errorf("the warnings are %q", s.warnings)
				}
				_, err := s.login("eve:a").Set(s.Context(), "/team/jobs", nil, sdk.AnyVersion)
				if !c.warns && name != "public" && !errors.Is(err, sdk.CodeNoAuth) {
					s.Errorf("a stranger writes: %v", err)
				}
			})
		})
	}
}

// TestAMemberKeepsItsRights: a stranger can read it only if hidden users must, and then one warning says so.
func TestAMemberKeepsItsRights(t *testing.T) {
	for warning, other := range map[string]sdk.Perm{"closed to some": sdk.PermAll, "readable by all": sdk.PermRead} {
		withTenants(t, []sdk.ACL{allow("admin:a", other), allow("app:a", cdrw)}, func(s tenants) {
			ctx, app := s.Context(), s.login("app:a")
			for _, name := range []string{"a", "b"} {
				s.check((&recipes.Group{Client: app, Path: "/team/web"}).Join(ctx, name, []byte("address")))
			}
			s.check(app.Set(ctx, "/team/web/a", nil, sdk.AnyVersion))
			if _, _, err := s.login("eve:a").Get(ctx, "/team/web/b"); (err == nil) != (other == sdk.PermRead) {
				s.Errorf("%s: a stranger reads: %v", warning, err)
			}
			if text := s.warnings.String(); strings.Count(text, warning) != 1 || !strings.Contains(text, "digest:admin") {
				s.Errorf("the warnings are %q", text)
			}
		})
	}
}

// TestMissingParentsGetTheChosenACL: the second user may do nothing in /team, as below a closed root.
func TestMissingParentsGetTheChosenACL(t *testing.T) {
	for _, chosen := range [][]sdk.ACL{sdk.OpenACL(), {allow("app:a", cr), allow("bob:a", cr)}} {
		withTenants(t, []sdk.ACL{allow("app:a", sdk.PermAll)}, func(s tenants) { s.share(chosen, s.login("app:a"), s.login("bob:a")) })
	}
	for _, others := range [][]sdk.ACL{{allow("", sdk.PermRead)}, {allow("", sdk.PermRead), allow("bob:a", sdk.PermAll)}} {
		withTenants(t, sdk.OpenACL(), func(s tenants) { s.share(others, s.login("app:a")) })
	}
}
