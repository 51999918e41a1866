package replica

import (
	"strconv"
	"time"
)

// linkedSlowdown is empty, except in a program that a test builds with the linker's flag -X, so that the load of its machine
// causes no election.
var linkedSlowdown string

// slowdown multiplies the timeouts after which a node gives up its leader or stops serving. It is 1 outside of such a test.
var slowdown = func() time.Duration {
	factor, _ := strconv.Atoi(linkedSlowdown)
	return time.Duration(max(factor, 1))
}()

// SlowDown multiplies the same timeouts for the tests of a package. TestMain calls it before any log is open.
func SlowDown(factor time.Duration) {
	for _, timeout := range []*time.Duration{&slowdown, &hangTimeout, &commitTimeout, &applyTimeout, &staleTimeout} {
		*timeout *= factor
	}
}

// Slowed returns a timeout of the caller, multiplied like those of the log.
func Slowed(timeout time.Duration) time.Duration { return timeout * slowdown }
