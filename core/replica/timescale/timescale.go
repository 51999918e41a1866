// Package timescale makes the timeouts between members grow with the election timeout.
package timescale

import "time"

// Default is the election timeout for which the other timeouts are written.
const Default = 500 * time.Millisecond

// Scale holds the election timeout of a member. The zero value changes no timeout.
type Scale time.Duration

// Of returns a timeout in proportion to the election timeout. It never shortens one, because they also cover disks and load.
func (s Scale) Of(timeout time.Duration) time.Duration {
	if time.Duration(s) <= Default {
		return timeout
	}
	return time.Duration(float64(timeout) * float64(s) / float64(Default))
}
