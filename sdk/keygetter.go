package sdk

import (
	"context"
	"time"
)

// KeyGetter is a Host that reads keys for a client. A plugin needs only the grant to read the whole subtree.
type KeyGetter interface {
	// GetKeys returns the keys of a span that the client's roles and the ACLs let it read. Pass the identities from [LogIn].
	// The result has Keys and More, or Count with Query.CountOnly. Its Revision is the newest revision of the subtree.
	//
	// The error wraps CodeNoAuth if the client may not read a single key, if its roles allow no key of a range, or if the ACL
	// of the node above a range denies reading. Other errors are CodeTooLarge, ErrRevoked, ErrNotServing (also if an
	// [Outage] ends the wait), and the errors of [KeyReader].
	GetKeys(ctx context.Context, who []Identity, root KeyRoot, request KeyRequest) (KeyStepResult, error)
}

// KeyRequest says which keys [KeyGetter.GetKeys] reads, and when.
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
