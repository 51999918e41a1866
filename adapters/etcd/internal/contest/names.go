package contest

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/grove-coordination/grove/sdk"
)

// Unlock names only a key. If two holds of a lease had the same key, as in etcd, no member could tell a late copy of the
// first Unlock from the second. So each hold has its own key: NAME/LEASE, holdMark and a random number. Resign names a
// revision, so a candidate keeps NAME/LEASE.
const (
	holdMark   = "-hold-"
	holdDigits = 16
	// searchedKeys limits the search for the key of a lease. Only other writers can put more than one key into its span.
	searchedKeys = 64
)

func baseKey(name []byte, lease int64) string { return fmt.Sprintf("%s%x", prefixOf(name), lease) }

// belongsTo reports whether a key is the base key of a lease, or that of one of its holds.
func belongsTo(key, base string) bool {
	number, marked := strings.CutPrefix(key, base+holdMark)
	return key == base || marked && len(number) == holdDigits && strings.Trim(number, "0123456789abcdef") == ""
}

// keyNames says which keys a lease can have in one queue.
type keyNames struct {
	base         string
	findsHolds   bool // already one feature level earlier, because another member may learn of the upgrade first
	createsHolds bool
}

// next returns the name for a new key.
func (n keyNames) next() string {
	if !n.createsHolds {
		return n.base
	}
	return fmt.Sprintf("%s%s%0*x", n.base, holdMark, holdDigits, rand.Uint64())
}

// span returns a span that has all keys of the lease, and may have others.
func (n keyNames) span() sdk.KeySpan {
	if !n.findsHolds {
		return sdk.KeySpan{Start: n.base}
	}
	return sdk.KeySpan{Start: n.base, End: sdk.KeyPrefix(n.base + holdMark).End}
}

// oldest returns the oldest of some keys that belongs to the lease, or nil.
func (n keyNames) oldest(keys []*mvccpb.KeyValue) (found *mvccpb.KeyValue) {
	for _, key := range keys {
		if belongsTo(string(key.GetKey()), n.base) && (found == nil || key.GetCreateRevision() < found.GetCreateRevision()) {
			found = key
		}
	}
	return found
}
