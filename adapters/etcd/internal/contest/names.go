package contest

import (
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/grove-coordination/grove/sdk"
)

// A contender has the key NAME/LEASE, as in etcd. Stored locks can also have a key for each hold: NAME/LEASE, holdMark
// and a random number. Such a key keeps its place in the queue, and Lock and Unlock find it.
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
type keyNames struct{ base string }

// span returns a span that has all keys of the lease, and may have others.
func (n keyNames) span() sdk.KeySpan {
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
