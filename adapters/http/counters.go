package http

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Counters are what a server has done since its start. A client computes rates from two of them with the same Started.
type Counters struct {
	Started int64 `json:"started"` // milliseconds since 1970
	Uptime  int64 `json:"uptime"`  // milliseconds, by a clock that never jumps
	Writes  int64 `json:"writes"`  // of the whole cluster, which this server has applied
	Reads   int64 `json:"reads"`

	// The requests of this server's ZooKeeper clients, and the time that they took together.
	ReadLatency  Latency `json:"read_latency"`
	WriteLatency Latency `json:"write_latency"`
}

// Latency is the time that some requests took.
type Latency struct {
	Count  int64 `json:"count"`
	Micros int64 `json:"micros"`
}

// getCounters needs no session, like getStatus.
func (h members) getCounters(*call) (any, error) { return h.counters(), nil }

// getFrontends answers with the plugin processes of this server, if the caller may see the members.
func (h members) getFrontends(c *call) (any, error) {
	if _, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: membersPath}); err != nil {
		return nil, err
	}
	trusted, err := hasRight(c, access.RightMembers)
	return map[string]any{"frontends": h.frontends(trusted)}, err
}
