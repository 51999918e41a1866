package http

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestAMultiDeletesASubtreeInBothSpellings(t *testing.T) {
	for _, op := range []string{`"delete_tree"`, `"delete","recursive":true`} {
		multi, err := ParseMulti([]byte(`{"ops":[{"path":"/a","op":` + op + `}]}`))
		if err != nil || multi.Op().Ops[0].Kind != sdk.OpDeleteTree {
			t.Errorf("%s: %+v, %v", op, multi, err)
		}
	}
}
