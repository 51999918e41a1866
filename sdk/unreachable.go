package sdk

import (
	"slices"
	"strings"
)

// silences are the texts of failed questions that a network partition also causes.
var silences = []string{"no answer within", "timed out", "i/o timeout", "no route to host", "network is unreachable", "does not resolve"}

// IsUnreachable reports whether the Problem of a [MemberState] says only that the member did not answer. That member may
// still serve clients, behind a network partition.
func IsUnreachable(problem string) bool {
	return slices.ContainsFunc(silences, func(text string) bool { return strings.Contains(problem, text) })
}
