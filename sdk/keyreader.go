package sdk

import (
	"encoding/json"
	"strconv"
	"time"
)

// KeyEventPage is a batch of events that may end within a revision.
type KeyEventPage struct {
	KeyEvents
	Offset int64 // unless it is 0, the page ends at this place within Revision + 1
}

// KeyRead is a part of the keys that a client gets to see.
type KeyRead struct {
	Span      KeySpan // the zero value stands for the root node
	Revision  int64   // 0 for the newest; for an event, the revision before it
	CountOnly bool    // the client learns only how many keys the span has
}

// KeyEvent is one change of a key.
type KeyEvent struct {
	Key      Key
	Previous *Key // nil if the key did not exist, or if that revision was compacted
}

// KeyEvents is a batch of events in the order of their revisions. It never splits a revision, and may be empty.
type KeyEvents struct {
	Events   []KeyEvent
	Revision int64 // the batch has all events up to this one
	Zxid     int64 // the last that the member had applied
}

// KeyStatus is what a member has of a counted subtree.
type KeyStatus struct {
	Revision int64 // the newest
	Floor    int64 // the oldest revision that can be read
	Zxid     int64 // the last that the member has applied
	Stat     Stat  // of the root
	Data     []byte
	ACL      []ACL

	Evaluates bool // the cluster has the feature level for OpKeys

	Accounts uint64 // differs after each change of the accounts, roles, tokens or spaces; rights stay the same until then

	Keys, Bytes  int64 // at the newest revision; the bytes are those of the keys and their data
	HistoryBytes int64 // of the earlier revisions

	FeatureLevel int // of the cluster
}

// KeysCompactedError says that a revision can no longer be read. Floor is the oldest one with which the same call works.
type KeysCompactedError struct{ Floor int64 }

// Error names the floor.
func (e *KeysCompactedError) Error() string {
	return "the revisions before " + strconv.FormatInt(e.Floor, 10) + " are compacted"
}

// KeyRetention is the part of a root's data that makes the members keep the earlier revisions of its keys. The data is a
// JSON object, and may have other members. A client compacts the keys by writing a higher Compacted.
type KeyRetention struct {
	Czxid     int64 `json:"czxid"`               // of the root, so that data which an import brings from another root does not count
	Compacted int64 `json:"compacted,omitempty"` // the oldest revision to keep
}

// ParseKeyRetention returns the retention in the data of a root. It reports false if the data has none for that root.
func ParseKeyRetention(data []byte, root *Stat) (KeyRetention, bool) {
	var r KeyRetention
	if json.Unmarshal(data, &r) != nil || r.Czxid != root.Czxid {
		return KeyRetention{}, false
	}
	return r, true
}

// KeyRequest says which keys [Host.GetKeys] reads, and when.
type KeyRequest struct {
	Span  KeySpan
	Query KeyQuery

	// If After and Wait are positive, the read waits until a key that the client may read in Span was put or deleted after
	// the revision After. Pass the Revision of the previous result. When Wait has passed, the call reads the keys anyway.
	// The wait also ends if the client's roles in Span change, or if the member does not know the changes after that revision.
	After int64
	Wait  time.Duration

	// MaxBytes limits the result: the names, the values, and about 240 bytes for each key. The server refuses a larger
	// result before it copies or sends the result. With 0, only the member's limit for a reply applies.
	MaxBytes int64

	// Stale lets the member answer without a leader, from data that may be old. Otherwise the read is linearizable.
	Stale bool
}
