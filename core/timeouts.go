package core

import (
	"time"

	"github.com/grove-coordination/grove/core/internal/timescale"
)

// The range of Config.ElectionTimeout.
const (
	minElectionTimeout = 100 * time.Millisecond
	maxElectionTimeout = 5 * time.Second
)

// scale returns by how much the timeouts between members grow.
func (c *Config) scale() timescale.Scale { return timescale.Scale(c.ElectionTimeout) }

// raftTimeout returns the election timeout that raft gets, or 0 for the default of package replica, which tests can raise.
func (c *Config) raftTimeout() time.Duration {
	if c.ElectionTimeout == timescale.Default {
		return allowedSilence(c.MaxData)
	}
	return max(c.ElectionTimeout, allowedSilence(c.MaxData))
}
