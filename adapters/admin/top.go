package admin

import (
	"net/http"
	"strconv"
	"time"
)

// mostTop is the longest time for which the page top counts, in seconds: the answer has to come before writeTimeout.
const mostTop = 20

// top shows what clients do for ?seconds=N, by default one second. Which paths they use is for the super identity alone.
func (s *Server) top(w http.ResponseWriter, r *http.Request) {
	seconds := 1.0
	if text := r.URL.Query().Get("seconds"); text != "" {
		var err error
		if seconds, err = strconv.ParseFloat(text, 64); err != nil || !(seconds > 0 && seconds <= mostTop) {
			http.Error(w, "seconds: must be a number above 0 and up to "+strconv.Itoa(mostTop), http.StatusBadRequest)
			return
		}
	}
	given, super := s.superuser(r)
	if given && !super {
		askForLogin(w, r, "only an administrator or a user of auth.super can see the paths")
		return
	}
	if s.cfg.Top == nil {
		http.NotFound(w, r)
		return
	}
	s.show(w, s.cfg.Top(r.Context(), time.Duration(seconds*float64(time.Second)), given))
}
