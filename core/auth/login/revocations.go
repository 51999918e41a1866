package login

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// localPrefix begins the ID of a local credential: local-COUNT-MARK, with one mark for each identity that the login has
// proved. The ID of an account's credential has a slash, and this one has none.
const localPrefix = "local-"

// Revocations records which identities this member has revoked, because its configuration no longer proves them.
//
// A login that rests on the configuration gets a local credential, which holds the number of revocations before its check.
// A later revocation of one of its identities ends the login. No other member knows these numbers, so the core removes the
// credential wherever identities enter it. Otherwise the accounts would refuse it as one of theirs that is revoked.
//
// One goroutine at a time may call Revoke. The other methods may be called at any time, and do not wait.
type Revocations struct{ current atomic.Pointer[revoked] }

// revoked is the record at one moment. It never changes.
type revoked struct {
	count uint64
	last  map[string]uint64 // by the mark of an identity: the count after its last revocation
}

// markOf returns a short name for an identity.
func markOf(id sdk.Identity) string {
	sum := sha256.Sum256([]byte(id.Scheme + ":" + id.ID))
	return fmt.Sprintf("%x", sum[:16])
}

// NewRevocations returns an empty record.
func NewRevocations() *Revocations {
	r := new(Revocations)
	r.current.Store(&revoked{last: map[string]uint64{}})
	return r
}

// Revoke ends the logins that have one of these identities, also those that are still being checked.
func (r *Revocations) Revoke(identities []sdk.Identity) {
	old := r.current.Load()
	next := &revoked{count: old.count + 1, last: maps.Clone(old.last)}
	for _, id := range identities {
		next.last[markOf(id)] = next.count
	}
	r.current.Store(next)
}

// Count returns the number of revocations.
func (r *Revocations) Count() uint64 { return r.current.Load().count }

// LastAfter returns the number of the last revocation of one of these identities if that is above since, and otherwise 0.
func (r *Revocations) LastAfter(since uint64, who []sdk.Identity) (last uint64) {
	now := r.current.Load()
	if now.count <= since {
		return 0
	}
	for _, id := range who {
		if at := now.last[markOf(id)]; at > since {
			last = max(last, at)
		}
	}
	return last
}

// Holds reports whether all local credentials among some identities are still valid.
func (r *Revocations) Holds(who []sdk.Identity) bool {
	now := r.current.Load()
	for _, id := range who {
		count, marks, local := parseLocal(id)
		if !local {
			continue
		}
		for mark := range strings.SplitSeq(marks, "-") {
			if now.last[mark] > count {
				return false
			}
		}
	}
	return true
}

// Check returns the identities from check with a local credential, or nil if there are none.
func (r *Revocations) Check(check func() []sdk.Identity) []sdk.Identity {
	count := r.Count() // before the check, which a revocation may overtake
	who := check()
	if len(who) == 0 {
		return nil
	}
	return withLocal(who, count)
}

// withLocal adds a local credential to identities whose check began after so many revocations.
func withLocal(who []sdk.Identity, count uint64) []sdk.Identity {
	id := localPrefix + strconv.FormatUint(count, 10)
	for _, proved := range who {
		id += "-" + markOf(proved)
	}
	return append(slices.Clip(who), sdk.Identity{Scheme: sdk.SchemeCredential, ID: id})
}

// WithoutLocal returns identities without their local credentials. The list that it gets stays as it is.
func WithoutLocal(who []sdk.Identity) []sdk.Identity {
	if !slices.ContainsFunc(who, isLocal) {
		return who
	}
	return slices.DeleteFunc(slices.Clone(who), isLocal)
}

func isLocal(id sdk.Identity) bool {
	_, _, local := parseLocal(id)
	return local
}

// parseLocal returns the parts of a local credential, and whether the identity is one.
func parseLocal(id sdk.Identity) (count uint64, marks string, local bool) {
	rest, prefixed := strings.CutPrefix(id.ID, localPrefix)
	if id.Scheme != sdk.SchemeCredential || !prefixed || strings.Contains(rest, "/") {
		return 0, "", false
	}
	number, marks, _ := strings.Cut(rest, "-")
	count, err := strconv.ParseUint(number, 10, 64)
	return count, marks, err == nil
}
