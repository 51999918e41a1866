package admin

import (
	"net/http"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// uses shows what the sender of a request and its spaces have of their limits.
func (s *Server) uses(w http.ResponseWriter, r *http.Request) {
	who := s.proved(r)
	if _, super := s.superuser(r); super && !sdk.IsSuper(who) {
		who = []sdk.Identity{sdk.Super}
	}
	if len(who) == 0 {
		askForLogin(w, r, "the list of uses needs the right password or token, or a client certificate")
		return
	}
	list, err := s.cfg.Uses(r.Context(), who)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	s.show(w, append([]usage.Use{}, list...))
}
