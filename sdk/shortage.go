package sdk

import "strings"

// OnlyDeletes ends each warning of a [Status] that says why the node refuses writes that add data.
const OnlyDeletes = "the cluster accepts only deletes until there is more"

// Paused ends the reason of a [Status] whose node has stopped serving because it lacks disk space or memory. The other
// members do not need it, so its frontends should stop using both.
const Paused = "this server pauses until there is more"

// Shortage returns why the node refuses writes that add data, such as little disk space or memory; "" if it accepts them.
// Such a write fails with CodeSystemError, and a frontend whose protocol has room for a reason gives this one.
func (s Status) Shortage() string {
	var reasons []string
	for _, warning := range s.Warnings {
		if strings.HasSuffix(warning, OnlyDeletes) {
			reasons = append(reasons, warning)
		}
	}
	return strings.Join(reasons, "; ")
}
