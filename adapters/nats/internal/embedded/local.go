package embedded

import (
	"crypto/rand"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
)

// localRequest is a request that only the client's own member may answer. A queue group would also pick other members, and
// a client does not notice when one of those fails while its request waits.
//
// The server maps the subject to one that only its own adapter subscribes to.
type localRequest struct{ subject, mapped string }

// newLocalRequest returns the mapping for a subject, which may be empty.
func newLocalRequest(subject string) localRequest {
	if subject == "" {
		return localRequest{}
	}
	return localRequest{subject, subject + "-" + rand.Text()[:10]}
}

// mapIn adds the mapping to the account of the clients without a Grove account.
func (l localRequest) mapIn(account *server.Account) error {
	if l.subject == "" {
		return nil
	}
	return account.AddMapping(l.subject, l.mapped)
}

// withTwin adds the mapped subject to a list of permissions that matches the request, because nats-server checks a subject
// after its mapping.
func (l localRequest) withTwin(patterns []string) []string {
	matches := func(pattern string) bool { return server.SubjectMatchesFilter(l.subject, pattern) }
	if l.subject == "" || !slices.ContainsFunc(patterns, matches) {
		return patterns
	}
	return append(slices.Clip(patterns), l.mapped)
}

// LocalSubject returns the subject on which the requests to [Config.LocalRequest] arrive.
func (s *Server) LocalSubject() string { return s.denied.local.mapped }
