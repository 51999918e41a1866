package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/access"
)

// These sizes decide which tokens Apply refuses, so they can change only with a feature level.
const (
	maxTokenBytes = 4 << 20 // of the grants in all tokens of one owner
	grantOverhead = 32      // bytes of a grant without its path
)

// owner returns the group of the token's user, or the user if it has none.
func (k *token) owner() string {
	user := UserOfCredential(k.credential())
	group := GroupOf(user)
	if group == "" {
		return user
	}
	return group + "*"
}

func (k *token) grantBytes() (bytes int) {
	if k.Limit != nil {
		for _, g := range k.Limit.Grants {
			bytes += grantOverhead + len(g.Path)
		}
	}
	return bytes
}

// countGrants adds the grants of a token, which may be nil, to those of its owner. A sign of -1 takes them away.
func countGrants(t *Table, k *token, sign int) {
	if k == nil || k.Limit == nil {
		return
	}
	owner := k.owner()
	t.tokenBytes[owner] += sign * k.grantBytes()
	if t.tokenBytes[owner] == 0 {
		delete(t.tokenBytes, owner)
	}
}

// displacedByGrants returns the leftovers that must make room for the grants of a new token. An owner that is above the
// limit from a lower feature level need only make room for that token.
func displacedByGrants(e *edit, k *token) (displaced []*token, err *access.Error) {
	owner, bytes := k.owner(), k.grantBytes()
	lacking := min(e.tokenBytes[owner]+bytes-maxTokenBytes, bytes)
	if lacking <= 0 || !e.at.Level.Has(feature.UserLimits) {
		return nil, nil
	}
	spare := slices.DeleteFunc(e.spareTokens(k.Account), func(other *token) bool { return other.grantBytes() == 0 })
	slices.SortFunc(spare, e.compareNeed)
	for i, other := range spare {
		lacking -= other.grantBytes()
		if lacking <= 0 {
			return spare[:i+1], nil
		}
	}
	return nil, invalid("the tokens of %s have %d KiB of grants, and the limit is %d KiB: revoke one",
		owner, e.tokenBytes[owner]>>10, maxTokenBytes>>10)
}
