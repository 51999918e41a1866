package http

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// unsyncedReads need no sync. Most describe the member that answers, and must do so without a leader. Locks, elections and
// the watch always sync, by themselves.
var unsyncedReads = []string{
	"/v1/status", "/v1/members", "/v1/doctor", "/v1/counters", "/v1/frontends", "/v1/uses", "/v1/consumers", "/v1/watches",
	"/v1/denials", "/v1/denials/counts", "/v1/openapi.json", "/v1/lock", "/v1/election", "/v1/election/observe", "/v1/watch",
}

// linearizable makes reads include every write that was acknowledged before the request, unless that has sync=false. Tasks
// and rollbacks read before they write, so they sync too.
func linearizable(routes []route) []route {
	for i, r := range routes {
		path, reads := strings.CutPrefix(r.address, "GET ")
		if reads && !slices.Contains(unsyncedReads, path) {
			routes[i].parameters += " sync"
		} else if r.class != working && r.address != "POST /v1/rollback" {
			continue
		}
		routes[i].answer = func(c *call) (any, error) {
			if c.query.Get("sync") != "false" {
				if err := c.as(c.sync); err != nil {
					return nil, err
				}
			}
			return r.answer(c)
		}
	}
	return routes
}

// readIndexTime is how long a request waits for the host's read index.
const readIndexTime = 500 * time.Millisecond

// sync brings this member up to date. If the host cannot do that soon, a sync in the session does it, or tells the reason.
func (c *call) sync(s *caller) error {
	if !s.session.Info().ReadOnly {
		ctx, cancel := context.WithTimeout(c.ctx, readIndexTime)
		defer cancel()
		if err := c.callers.host.Sync(ctx); err == nil {
			return nil
		}
	}
	m, err := s.do(c.ctx, &sdk.Op{Kind: sdk.OpSync, Path: "/"})
	if err != nil {
		return err
	}
	return answered(m.Code, "/")
}
