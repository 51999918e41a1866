package http

import (
	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

// failureOfChange returns the error of an operation in a transaction. For an exact check it says what has not held.
func failureOfChange(c *jsonop.Change, code sdk.Code, op *sdk.Op) *failure {
	f := answered(code, subject(op, code)).(*failure)
	switch {
	case c.Token != "" && (code == sdk.CodeBadVersion || code == sdk.CodeNoNode):
		return errNotHolder(op.Path + ": the holder with this token has lost the lock")
	case c.Mzxid != "" && code == sdk.CodeBadVersion:
		f.message = op.Path + ": mzxid does not match"
	case c.Since != "" && code == sdk.CodeBadVersion:
		f.message = op.Path + ": the subtree has changed"
	}
	return f
}
