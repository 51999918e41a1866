package nats

import "github.com/grove-coordination/grove/adapters/nats/internal/asyncapi"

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
