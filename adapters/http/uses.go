package http

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/usage"
)

var _ sdk.Meter = (*Server)(nil)

// Metrics implements sdk.Meter. It returns what each user has at this port.
func (s *Server) Metrics() []sdk.Metric {
	h := s.router.Load()
	if h == nil {
		return nil
	}
	return usage.Metrics(slices.Concat(
		h.places[streaming].Report().Uses(usage.HTTPWatches),
		h.places[waiting].Report().Uses(usage.HTTPLockWaits),
		h.places[plain].Report().Uses(usage.HTTPRequests),
		h.callers[plain].table.Report().Uses(usage.HTTPLogins),
	))
}
