package plugins

import (
	"strings"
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
		if code := all.op(op); (code == sdk.OK) != (info.Name != "" && kind != sdk.OpError && !info.Keeper) {
			t.Errorf("%d %v with every grant: %v", kind, kind, code)
		}
		if code := reader.op(op); (info.Modifies || info.Grows) && !info.Keeper && code != sdk.CodeNoAuth {
			t.Errorf("%v with the grant to read: %v", kind, code)
		}
	}
}

// The comparisons and gets ignore ACLs, so they are only for a plugin that gets all data anyway.
func TestATransactionOnKeysNeedsEveryGrantForTheSubtree(t *testing.T) {
	leased := &sdk.KeyTxn{Else: []sdk.KeyStep{{Kind: sdk.KeyNested, Txn: &sdk.KeyTxn{Then: []sdk.KeyStep{{Kind: sdk.KeyPut, Lease: 7}}}}}}
	for words, want := range map[string]sdk.Code{
		"feed:/e/** read:/e/** write:/e/** leases":   sdk.OK,
		"feed:/e/a/** read:/e/** write:/e/** leases": sdk.CodeNoAuth,
		"feed:/e/** read:/e/* write:/e/** leases":    sdk.CodeNoAuth,
		"feed:/e/** read:/e/** write:/e leases":      sdk.CodeNoAuth,
		"feed:/e/** read:/e/** write:/e/**":          sdk.CodeNoAuth,
	} {
		grant, err := ParseGrant(strings.Fields(words))
		if code := grant.op(&sdk.Op{Kind: sdk.OpKeys, Path: "/e", Keys: leased}); err != nil || code != want {
			t.Errorf("%s: %v, %v, want %v", words, code, err, want)
		}
	}
}
