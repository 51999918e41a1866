package validators

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Monotonic returns a validator under which numbers never become smaller. With the setting "strictly" they must grow.
func Monotonic(settings []byte) (Validator, error) {
	strictly, err := hasWord(settings, "strictly")
	return Validator{Reads: "old", Judge: Each(func(op *sdk.WriteOp) string { return checkGrowth(op, strictly) })}, err
}

// looseNumber reads an integer that may have white space around it, because it was written before the rule was installed.
func looseNumber(data []byte) (int64, bool) {
	n, err := strconv.ParseInt(strings.Trim(string(data), "\uFEFF\x00 \t\r\n"), 10, 64)
	return n, err == nil
}

func checkGrowth(op *sdk.WriteOp, strictly bool) string {
	switch {
	case op.Kind == sdk.OpSetACL:
		return ""
	case op.Kind == sdk.OpDelete:
		return op.Path + ": must not be deleted, or it could begin anew"
	case !HasData(op):
		return ""
	}
	next, err := strconv.ParseInt(string(op.Data), 10, 64)
	_, bare := looseNumber(op.Data)
	switch {
	case op.Old == nil:
		return "this module needs a rule with reads old or tree"
	case err != nil && bare:
		return op.Path + ": must be an integer without a newline or other white space around it"
	case err != nil:
		return op.Path + ": must be an integer"
	}
	if last, ok := looseNumber(op.Old.Data); ok && (next < last || strictly && next == last) {
		return fmt.Sprintf("%s: must grow, and is %d", op.Path, last)
	}
	return ""
}
