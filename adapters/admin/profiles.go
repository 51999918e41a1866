package admin

import (
	"net/http"
	"strings"
)

func isProfile(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/debug/pprof/") }

// profiles passes the request of a superuser to Config.Profiles. An open server makes no exception, because a profile
// slows the process down, and stacks show the arguments of functions.
func (s *Server) profiles(w http.ResponseWriter, r *http.Request) {
	given, super := s.superuser(r)
	if !given || !super {
		w.Header().Set("X-Go-Pprof", "1") // makes pprof print the text
		askForLogin(w, r, "only an administrator or a user of auth.super gets profiles")
		return
	}
	s.cfg.Profiles.ServeHTTP(w, r)
}
