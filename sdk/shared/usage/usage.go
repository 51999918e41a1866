// Package usage describes who uses how much of what clients can make grow. Each part of a server counts and limits its own
// resources, and reports them as a list of [Use]. From those lists the server makes its metrics, the warnings of
// grove doctor, and what an owner sees of its own uses.
//
// A frontend reports by appending [Metrics] to the result of its [sdk.Meter]. The package has no goroutine and no lock.
package usage

import (
	"cmp"
	"slices"
	"strings"
)

// Use is how much one owner has of one resource. The owner is a user or a space. A Use with neither is that of all clients
// that have no user, or of everything outside spaces.
type Use struct {
	Resource Resource `json:"resource"`
	User     string   `json:"user,omitempty"`
	Space    string   `json:"space,omitempty"`
	Amount   int64    `json:"amount"`
	Limit    int64    `json:"limit,omitempty"` // 0: none
}

// Ratio returns the amount as a fraction of the limit, or 0 without a limit.
func (u Use) Ratio() float64 {
	if u.Limit <= 0 {
		return 0
	}
	return float64(u.Amount) / float64(u.Limit)
}

// NearLimit reports whether the amount has reached four fifths of the limit.
func (u Use) NearLimit() bool { return u.Limit > 0 && u.Amount >= u.Limit-u.Limit/5 }

// Fullest returns, for each resource, the n uses that are nearest to their limits. Uses without a limit follow by their
// amounts. The result is sorted by resource, and begins each with its fullest use. If several ports or members report
// the same owner, only the fullest counts.
func Fullest(uses []Use, n int) []Use {
	sorted := slices.SortedFunc(slices.Values(uses), func(a, b Use) int {
		return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(b.Ratio(), a.Ratio()), cmp.Compare(b.Amount, a.Amount),
			strings.Compare(a.User, b.User), strings.Compare(a.Space, b.Space))
	})
	var fullest []Use
	counts, seen := map[Resource]int{}, map[Use]bool{}
	for _, use := range sorted {
		key := Use{Resource: use.Resource, User: use.User, Space: use.Space}
		if counts[use.Resource] < n && !seen[key] {
			counts[use.Resource]++
			seen[key] = true
			fullest = append(fullest, use)
		}
	}
	return fullest
}
