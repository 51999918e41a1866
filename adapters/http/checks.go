package http

import "github.com/grove-coordination/grove/sdk"

// expected is a zxid in a check. Unlike other values it must not be null, which is what a script gets from a failed request:
// the check would then pass.
type expected int64

// condition has the keys of an exact check. A check has at most one of them, or a version.
type condition struct {
	Mzxid  *expected `json:"mzxid"`
	Absent bool      `json:"absent"`
	Since  *expected `json:"unchanged_since"`
	Token  *expected `json:"token"`
}

// apply turns a check of the version into the exact check that the condition asks for, if any.
func (c *condition) apply(op *sdk.Op, hasVersion bool) error {
	if *c == (condition{}) {
		return nil
	}
	if op.Kind != sdk.OpCheck {
		return bad("%s: mzxid, absent, unchanged_since and token are for a check in /v1/multi", op.Path)
	}
	keys := 0
	set := func(kind sdk.OpKind, zxid *expected) {
		if zxid != nil {
			op.Kind, op.Zxid, keys = kind, int64(*zxid), keys+1
		}
	}
	set(sdk.OpCheckZxid, c.Mzxid)
	set(sdk.OpCheckBelow, c.Since)
	set(sdk.OpCheckBelow, c.Token) // the holder's node exists and is no newer than the token, whatever data it has by now
	if c.Absent {
		set(sdk.OpCheckAbsent, new(expected))
	}
	if keys > 1 || hasVersion {
		return bad("%s: a check has only one of version, mzxid, absent, unchanged_since and token", op.Path)
	}
	return nil
}

// failure returns the error of an operation in a transaction. For an exact check it says what has not held.
func (c *condition) failure(code sdk.Code, op *sdk.Op) *failure {
	f := answered(code, subject(op, code)).(*failure)
	switch {
	case c.Token != nil && (code == sdk.CodeBadVersion || code == sdk.CodeNoNode):
		return errNotHolder(op.Path + ": the holder with this token has lost the lock")
	case c.Mzxid != nil && code == sdk.CodeBadVersion:
		f.message = op.Path + ": mzxid does not match"
	case c.Since != nil && code == sdk.CodeBadVersion:
		f.message = op.Path + ": the subtree has changed"
	}
	return f
}
