package history

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// Protection says who can read an earlier version after it is restored.
type Protection struct {
	ACL        []sdk.ACL // for a deleted node; nil for the ACL of its parent
	NewACL     bool      // the history cannot give the client the node's former ACL, so ACL is a substitute
	NewReaders bool      // the node has, or last had, readers that could not read the version
}

// ProtectionOf returns the protection that [Restore] would give to one of the [Changes] of a node. It is for a program that
// restores several nodes in its own transaction, and writes nothing. The error may be a [*HiddenReaderError].
func ProtectionOf(ctx context.Context, c Client, path string, old Change, exists bool) (Protection, error) {
	warnings, err := warnOfNewReaders(ctx, c, path, old, exists)
	p := Protection{NewReaders: len(warnings) > 0}
	if err != nil || exists {
		return p, err
	}
	var known bool
	if p.ACL, known, err = lastACL(ctx, c, path); err == nil && !known {
		p.NewACL = true
		p.ACL, err = formerACL(ctx, c, path)
	}
	return p, err
}
