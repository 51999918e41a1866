package admin

import (
	"context"
	"net/http"

	"github.com/grove-coordination/grove/sdk"
)

// Teams keeps the names of one team from the others. Many goroutines may call its functions at once. It needs all of them.
type Teams struct {
	// SeesNames reports whether a client with some identities, which may be none, learns the names of all teams.
	SeesNames func(who []sdk.Identity) bool
	// Certificate returns the identities that follow from the subject of a verified client certificate.
	Certificate func(rawSubject []byte) []sdk.Identity
	// FileUser returns the identities that the password of a user of the configuration proves, or nil.
	FileUser func(user, password string) []sdk.Identity

	// Frontends and Vitals take the results of those functions of Config. They return them for a client that does not see names.
	// Vitals can keep the names that belong to the client.
	Frontends func(all any) any
	Vitals    func(ctx context.Context, all any, who []sdk.Identity) any
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// proved returns what the server has verified of the sender of a request. A certificate counts only without a login.
func (s *Server) proved(r *http.Request) []sdk.Identity {
	if login, ok := r.Context().Value(accountKey{}).(accountLogin); ok {
		return login.who
	}
	switch user, password, given := r.BasicAuth(); {
	case s.cfg.Teams == nil:
		return nil
	case given:
		return s.cfg.Teams.FileUser(user, password)
	case hasCertificate(r):
		return s.cfg.Teams.Certificate(r.TLS.VerifiedChains[0][0].RawSubject)
	}
	return nil
}

// seesNames reports whether the sender of a request learns the names of all teams.
func (s *Server) seesNames(r *http.Request) bool {
	return s.cfg.Teams == nil || s.cfg.Teams.SeesNames(s.proved(r))
}

// vitals shows what the members say about their health.
func (s *Server) vitals(w http.ResponseWriter, r *http.Request) {
	vitals := s.cfg.Vitals(r.Context())
	if !s.seesNames(r) {
		vitals = s.cfg.Teams.Vitals(r.Context(), vitals, s.proved(r))
	}
	s.show(w, vitals)
}

// frontendsFor returns the states of the frontends that the sender of a request may see.
func (s *Server) frontendsFor(r *http.Request) any {
	if s.seesNames(r) {
		return s.cfg.Frontends()
	}
	return s.cfg.Teams.Frontends(s.cfg.Frontends())
}
