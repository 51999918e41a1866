package client

import (
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/internal/outcome"
)

// ErrNoSession is the reason of Dial when a server took the connection and gave no session: it does not serve, as without
// a quorum, or it is no server of this protocol.
var ErrNoSession = errors.New("no session")

// ErrUnknownOutcome is in the error of a write that was sent and whose reply did not arrive: the connection broke, or the
// context of the call ended. The server may have applied the write, may still apply it, or never will. The error wraps
// the cause too: [sdk.CodeConnectionLoss] or that of the context. A write whose error lacks it was not applied.
var ErrUnknownOutcome = outcome.ErrUnknown

// unknownOutcome is the error of a write without a reply. Its text is that of the cause.
type unknownOutcome struct{ error }

func (e unknownOutcome) Unwrap() []error { return []error{e.error, ErrUnknownOutcome} }

// repeatable reports whether an operation may be sent again when it is not known whether the server has done it.
func repeatable(kind sdk.OpKind) bool { return !kind.Writes() || kind == sdk.OpSync }

// errBroken says that a request had no effect: the connection was already gone, or the server has stopped before it.
var errBroken = errors.New("connection is broken")

// words are the operations as callers know them.
var words = map[sdk.OpKind]string{
	sdk.OpCreate: "create", sdk.OpCreate2: "create", sdk.OpDelete: "delete", sdk.OpExists: "exists", sdk.OpGetData: "get",
	sdk.OpSetData: "set", sdk.OpGetACL: "get ACL of", sdk.OpSetACL: "set ACL of", sdk.OpGetChildren2: "list",
	sdk.OpCreateContainer: "create", sdk.OpCreateTTL: "create", sdk.OpAddWatch: "watch", sdk.OpRemoveWatches: "stop to watch",
	sdk.OpReconfig: "reconfig", sdk.OpSync: "sync", sdk.OpCheck: "check", sdk.OpMulti: "multi", sdk.OpCloseSession: "close session",
	sdk.OpGetChildren: "list", sdk.OpWhoAmI: "who am I", sdk.OpGetNode: "get", sdk.OpRaiseSequence: "raise the counter of",
	sdk.OpPut: "put", sdk.OpDeleteTree: "delete", sdk.OpListChildren: "list", sdk.OpCheckZxid: "check", sdk.OpCheckAbsent: "check",
	sdk.OpCheckBelow: "check", sdk.OpGrantLease: "grant lease", sdk.OpRenewLease: "renew lease", sdk.OpRevokeLease: "revoke lease",
	sdk.OpGetLease: "get lease", sdk.OpCountRevisions: "count the revisions of", sdk.OpCheckRevision: "check",
	sdk.OpSetRevision: "set the revision of", sdk.OpSetLeaseEnd: "set the end of lease", sdk.OpRecordImport: "record the import to",
}

// failure says what was being done, and to which node.
func failure(op *sdk.Op, err error) error {
	switch {
	case err == nil:
		return nil
	case op.Path == "":
		return fmt.Errorf("%s: %w", words[op.Kind], err)
	case errors.Is(err, sdk.CodeBadArguments):
		if bad := sdk.ValidatePath(op.Path); bad != nil {
			return fmt.Errorf("%s: %w: %w", words[op.Kind], bad, err)
		}
	}
	return fmt.Errorf("%s %s: %w", words[op.Kind], op.Path, err)
}

// multiFailure names the operation that made a multi fail: the one whose code is neither success nor the one that
// the operations behind it get.
func multiFailure(ops []sdk.Op, results []sdk.OpResult, refusal *sdk.Refusal) error {
	if refusal != nil && refusal.Op >= 0 && refusal.Op < len(ops) {
		return fmt.Errorf("multi: operation %d: %w", refusal.Op+1, failure(&ops[refusal.Op], refusal))
	}
	for i, r := range results {
		if i < len(ops) && r.Code != sdk.OK && r.Code != sdk.CodeRuntimeInconsistency {
			return fmt.Errorf("multi: operation %d: %w", i+1, failure(&ops[i], r.Code))
		}
	}
	if len(results) > 0 && results[0].Kind == sdk.OpError {
		return fmt.Errorf("multi: %w", sdk.CodeRuntimeInconsistency)
	}
	return nil
}
