package plugins

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestGrantsJudgeEachRowOfTheTableOfOperations(t *testing.T) {
	all, err := ParseGrant([]string{"feed", "read", "write", "as:sasl", "leases", "reconfig"})
	if err != nil {
		t.Fatal(err)
	}
	reader := Grant{read: all.read}
	for kind := sdk.OpCloseSession; kind < 1<<16; kind++ {
		info, op := kind.Info(), &sdk.Op{Kind: kind, Path: "/a", Ops: []sdk.Op{{Kind: sdk.OpDelete, Path: "/a"}}}
		if code := all.op(op); (code == sdk.OK) != (info.Name != "" && kind != sdk.OpError) {
			t.Errorf("%d %v with every grant: %v", kind, kind, code)
		}
		if code := reader.op(op); (info.Modifies || info.Grows) && code != sdk.CodeNoAuth {
			t.Errorf("%v with the grant to read: %v", kind, code)
		}
	}
}
