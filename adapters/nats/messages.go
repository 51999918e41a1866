package nats

import (
	"github.com/grove-coordination/grove/adapters/nats/internal/asyncapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// Subject returns the subject for a change of path: <prefix>.<kind>.<path>, with "." for "/". In each component every byte
// outside [A-Za-z0-9_=:@+~!,-] becomes %XX, so that subjects are plain ASCII, have no wildcards and can be turned back into
// the path. The root is "%". A subject that would be longer than 2000 bytes is <prefix>.<kind>.%long.<digest>, with the
// first 16 bytes of the path's SHA-256 in hexadecimal.
func Subject(prefix, kind, path string) string { return message.Subject(prefix, kind, path) }

// FilterRoot returns the root of the subtree that has all nodes whose changes a filter matches. The root is "" for a filter
// of markers such as gaps, or of a subject with a digest. It reports false if Grove publishes no message that matches.
func FilterRoot(prefix, filter string) (root string, ok bool) {
	_, root, ok = message.ParseFilter(prefix, filter)
	return root, ok
}

// AsyncAPI returns the AsyncAPI 3 description, as YAML, of what an adapter with these settings publishes and answers. It
// uses Subject, Body, Service, Snapshot and Requests.
func AsyncAPI(s Settings) ([]byte, error) {
	if err := checkPrefix(s.Subject); err != nil {
		return nil, err
	}
	if err := s.checkService(); err != nil {
		return nil, err
	}
	return asyncapi.Describe(asyncapi.Config{Prefix: s.Subject, Body: s.Body, Service: s.Service, Snapshots: s.Snapshot, Requests: s.Requests})
}
