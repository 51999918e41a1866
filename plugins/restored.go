package plugins

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// The terms of a restored cluster begin at the Unix time in microseconds, and its revisions follow the same clock. See
// core/backup/leap. The etcd frontend computes the same revision for its root.
const (
	firstRestoredTerm = 1 << 40
	termsOfRestore    = 100_000
	termIn2020        = 1_577_836_800_000_000
	termsPerRevision  = 10
)

// skipRevisions raises a key root at revision 1 to the revision of the restore, if the cluster was restored. The backup did
// not have that root, but the old cluster may have given out revisions there.
func skipRevisions(ctx context.Context, host sdk.Host, super sdk.Doer, root string) error {
	member, err := host.Status(ctx)
	if err != nil || member.Term <= firstRestoredTerm {
		return err
	}
	term := member.Term - member.Term%termsOfRestore
	if term > termIn2020 { // otherwise the clock was not set
		term -= termIn2020
	}
	revision := int64(term / termsPerRevision)
	// Only a write takes a revision. The key is a label, which rules about values accept.
	marker := sdk.KeyRoot(root).Path(fmt.Sprint("/restore\x00label-", revision))
	err = writeOnce(ctx, super, sdk.CodeBadVersion,
		sdk.Op{Kind: sdk.OpCheckRevision, Path: root, Revisions: sdk.Revisions{Modified: 1}},
		sdk.Op{Kind: sdk.OpSetRevision, Path: root, Revisions: sdk.Revisions{Modified: revision}},
		sdk.Op{Kind: sdk.OpPut, Path: marker, Data: []byte{}},
		sdk.Op{Kind: sdk.OpDelete, Path: marker, Version: sdk.AnyVersion})
	if err != nil {
		return fmt.Errorf("write and delete %s to skip the revisions from before the restore: %w", marker, err)
	}
	return nil
}
