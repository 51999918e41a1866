package hotfix

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// maxLeft is the number of paths that always fit into a record of sdk.MaxImportRecord bytes.
const maxLeft = 200

// record describes the imports to one path. Later releases may add keys.
type record struct {
	First int64            `json:"first"`          // the zxid at which the first import began to read
	Zxid  int64            `json:"zxid"`           // up to which the source has accepted the nodes; 0 if it never has
	Left  map[string]int64 `json:"left,omitempty"` // replaces Zxid for subtrees that the import has left alone, by keyOf

	stored int64 // the zxid of the record itself, which follows all writes of its import
}

// parseRecord returns nil for data that is no record.
func parseRecord(data []byte, stored int64) *record {
	r := &record{stored: stored}
	if json.Unmarshal(data, r) != nil || r.First <= 0 {
		return nil
	}
	return r
}

// keyOf returns the depth and a hash of a path.
func keyOf(path string) string {
	sum := sha256.Sum256([]byte(path))
	return strconv.Itoa(strings.Count(path, "/")) + "." + base64.RawURLEncoding.EncodeToString(sum[:6])
}

// accepts returns the zxid up to which the source has accepted a node, or 0.
func (r *record) accepts(path string) int64 {
	if zxid, isLeft := r.left(path); isLeft {
		return zxid
	}
	return r.Zxid
}

// left returns the item of Left that covers a node.
func (r *record) left(path string) (zxid int64, isLeft bool) {
	for ; path != "" && len(r.Left) > 0; path, _ = sdk.SplitPath(path) {
		if zxid, isLeft = r.Left[keyOf(path)]; isLeft {
			break
		}
	}
	return zxid, isLeft
}

// next returns the record that follows r after an import.
func (r *record) next(done Outcome) *record {
	left := slices.Concat(done.Left, done.Skipped)
	if len(left) > maxLeft {
		left = done.Left
	}
	if len(left) > maxLeft {
		return r
	}
	next := &record{First: r.First, Zxid: done.Zxid, Left: make(map[string]int64)}
	for _, path := range left {
		next.Left[keyOf(path)] = r.accepts(path)
	}
	for _, path := range left {
		if _, isListed := r.Left[keyOf(path)]; !isListed {
			next.Left[keyOf(path)] = min(r.accepts(path), r.oldestBelow(path, next))
		}
	}
	return next
}

// oldestBelow returns the lowest zxid of the paths that the next record no longer lists, and that may be below a path.
func (r *record) oldestBelow(path string, next *record) int64 {
	oldest := r.Zxid
	for key, zxid := range r.Left {
		level, _, _ := strings.Cut(key, ".")
		depth, _ := strconv.Atoi(level)
		if _, stays := next.Left[key]; !stays && depth > strings.Count(path, "/") {
			oldest = min(oldest, zxid)
		}
	}
	return oldest
}

// baseline is what all records at and above a path say about its node.
type baseline struct {
	accepted int64 // changes up to this zxid are no conflict; 0 if the node is below no record
	stored   int64 // of the latest record whose import has not left the node alone
}

// baselineOf combines records. A node that every import has left alone counts from the first import.
func baselineOf(path string, records []*record) (b baseline) {
	first := int64(0)
	for _, r := range records {
		b.accepted = max(b.accepted, r.accepts(path))
		if _, isLeft := r.left(path); !isLeft {
			b.stored = max(b.stored, r.stored)
		}
		if first == 0 || r.First < first {
			first = r.First
		}
	}
	b.accepted = max(b.accepted, first)
	return b
}
