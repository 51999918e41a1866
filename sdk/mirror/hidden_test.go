package mirror_test

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
)

// addAnn creates an account, and returns the configuration of its client.
func (s *story) addAnn(roles ...string) client.Config {
	token, hash := access.NewToken()
	s.manage(access.Request{Do: access.AddAccount, Name: "ann", Roles: roles})
	s.manage(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
	config := s.server.Config("site")
	config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte(token)}}
	return config
}

// latest keeps a copy until the test ends. The result waits until all is quiet, and returns the last update.
func (s *story) latest(source mirror.Source, root string) func() mirror.Update {
	var last atomic.Pointer[mirror.Update]
	ended := make(chan error)
	go func() {
		ended <- mirror.Keep(s.Context(), source, root, func(u mirror.Update) error {
			u.Nodes = maps.Clone(u.Nodes)
			last.Store(&u)
			return nil
		})
	}()
	s.Cleanup(func() {
		if err := <-ended; !errors.Is(err, context.Canceled) {
			s.Error(err)
		}
	})
	return func() mirror.Update {
		s.settle()
		return *last.Load()
	}
}

func TestHiddenTellsALostRightFromADeletion(t *testing.T) {
	play(t, func(s *story) {
		expect := func(u mirror.Update, path string, want bool) {
			s.Helper()
			if got, err := u.Hidden(s.Context(), path); got != want || err != nil {
				s.Errorf("Hidden(%s) is %v, %v; want %v", path, got, err, want)
			}
		}
		s.put("/app/a", "1")
		s.put("/app/team/b", "2")
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/app/team"})
		latest := s.latest(mirror.Client(s.addAnn()), "/app")
		first := latest()
		expect(first, "/app/a", false)
		expect(first, "/app/team/b", true)
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"team.owner"}})
		expect(latest(), "/app/team/b", false)
		expect(first, "/app/team/b", true)

		s.remove("/app/a")
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"team.owner"}})
		second := latest()
		expect(second, "/app/team/b", true)
		expect(second, "/app/a", false)
		s.put("/app/a", "again")
		expect(second, "/app/a", false)

		if _, err := s.latest(mirror.Host(s.faults), "/app")().Hidden(s.Context(), "/app/c"); !errors.Is(err, errors.ErrUnsupported) {
			s.Errorf("with another source: %v", err)
		}
	})
}
