package message

import (
	"net/url"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The headers of a message. Numbers are decimal.
const (
	HeaderZxid      = "Grove-Zxid"      // the zxid of the transaction
	HeaderIndex     = "Grove-Idx"       // the index of the change in its transaction, from 0
	HeaderSize      = "Grove-Txn-Size"  // the number of changes in the transaction
	HeaderKind      = "Grove-Kind"      // created, changed, deleted, acl, gap, snapshot, skipped or progress
	HeaderPath      = "Grove-Path"      // the path, with %XX for %, + and each byte outside 0x21..0x7e
	HeaderTruncated = "Grove-Truncated" // "true" if the body holds only the start of the data
	HeaderSnapshot  = "Grove-Snapshot"  // "follows" on a gap, "true" on a node of a snapshot, "end" after the last node
	HeaderSignature = "Grove-Seal"      // see [Signer]

	// HeaderID is [<cluster>-]<zxid in hexadecimal>-<index>. The publisher may append a salt.
	HeaderID = jetstream.MsgIDHeader

	headerVersion       = "Grove-Version"        // the data version after the change, or the ACL version for the kind acl
	headerWithheld      = "Grove-Withheld"       // "true" if the data is left out because not every client may read it
	headerPathTruncated = "Grove-Path-Truncated" // "true" if the message holds only the start of the path
	headerGapFrom       = "Grove-Gap-From"       // the changes after this zxid are missing,
	headerGapTo         = "Grove-Gap-To"         // up to and including this one
	headerMzxid         = "Grove-Mzxid"          // on a node of a snapshot: the transaction that wrote its data
	headerSkipped       = "Grove-Skipped"        // on the end of a snapshot: the number of unreadable nodes, or -1 for all
	headerBytes         = "Grove-Bytes"          // on a skipped change or node: the size that its message would have had
)

// The kinds of messages that are not changes. The kind is also the token of the subject that follows the prefix.
const (
	kindGap      = "gap"      // stands for changes that the change log no longer has
	kindSnapshot = "snapshot" // carries a node of a snapshot, or ends the snapshot
	kindSkipped  = "skipped"  // stands for a change or node that is too large for any message
	kindProgress = "progress" // says how far the publisher has read while nothing passed its filter
)

// The values of HeaderSnapshot.
const (
	snapshotFollows = "follows"
	snapshotNode    = "true"
	snapshotGone    = "gone"  // on the deletion of a node that the snapshot does not name
	snapshotAdded   = "added" // on a node that has become readable; no end marker follows
	snapshotEnd     = "end"
)

// plainInHeader reports whether a byte needs no escaping. Some decoders, such as Java's URLDecoder, read a plus sign as a
// space. Stored messages may have that sign, so Grove's own readers take it literally.
func plainInHeader(c byte) bool { return c > ' ' && c < 0x7f && c != '%' && c != '+' }

// PathOf returns the path of the node that a message is about. It returns false if the message has no complete path.
func PathOf(header nats.Header) (path string, ok bool) {
	path, err := url.PathUnescape(header.Get(HeaderPath))
	return path, err == nil && path != "" && header.Get(headerPathTruncated) == ""
}

// PathStart returns the path of the node that a message is about, or the start of a path that was truncated.
func PathStart(header nats.Header) string {
	escaped := header.Get(HeaderPath)
	if cut := strings.LastIndexByte(escaped, '%'); cut >= 0 && cut+len("%XX") > len(escaped) {
		escaped = escaped[:cut]
	}
	path, _ := url.PathUnescape(escaped) // "" for a foreign message
	return path
}
