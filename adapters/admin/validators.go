package admin

import (
	"net/http"

	"github.com/grove-coordination/grove/sdk"
)

// validators shows the rules that the login may see.
func (s *Server) validators(w http.ResponseWriter, r *http.Request) {
	login, _ := r.Context().Value(accountKey{}).(accountLogin)
	switch _, super := s.superuser(r); {
	case login.err != nil:
		askForLogin(w, r, login.err.Error())
	case super:
		s.show(w, s.cfg.Validators([]sdk.Identity{sdk.Super}))
	default:
		s.show(w, s.cfg.Validators(s.proved(r)))
	}
}

// follower returns the function that opens the part of the change log that the login may see, or nil if it may see none.
func (s *Server) follower(r *http.Request, host sdk.Host) func(sdk.Following) (sdk.Feed, error) {
	if _, super := s.superuser(r); super {
		return func(want sdk.Following) (sdk.Feed, error) { return host.Follow(r.Context(), want) }
	}
	who := s.proved(r)
	if len(who) == 0 || s.cfg.Replays == nil || !s.cfg.Replays(r.Context(), who) {
		return nil
	}
	return func(want sdk.Following) (sdk.Feed, error) {
		return host.FollowAs(r.Context(), who, want)
	}
}
