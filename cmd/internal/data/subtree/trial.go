package subtree

import "github.com/grove-coordination/grove/sdk"

// EndOfTrial returns the last operation of a trial. Its path is invalid, so the server applies nothing, but only after it
// has judged the operations before it. The audit log shows the path. Only a dry run gets the warnings of rules.
func EndOfTrial(dryRun bool) sdk.Op {
	op := sdk.Op{Kind: sdk.OpCheck, Path: "trial", Version: sdk.AnyVersion}
	if dryRun {
		op.Path = "dry-run"
	}
	return op
}

// IsTrial reports whether a request ends with [EndOfTrial], and therefore changes nothing.
func IsTrial(op *sdk.Op) bool {
	if len(op.Ops) == 0 {
		return false
	}
	last := &op.Ops[len(op.Ops)-1]
	return last.Kind == sdk.OpCheck && (last.Path == EndOfTrial(true).Path || last.Path == EndOfTrial(false).Path)
}
