package tree

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// Apply must not work on each parent of such a key. That would stop every member for minutes, and again at each start.
func TestAKeyOfMillionsOfSlashesIsRefusedBesideADelete(t *testing.T) {
	k := newKeyTree(t)
	k.must(t, keysOp(keyPut("/a", "v")))
	_, code, _ := k.do(Actor{}, keysOp(keyDelete(sdk.KeySpan{Start: "/a"}), keyPut(strings.Repeat("/", 2<<20), "v")))
	if _, stays := Keys(k.Tree, keysRoot).Get("/a"); code != sdk.CodeTooLarge || !stays {
		t.Errorf("the transaction gives %v; the deleted key stays: %v", code, stays)
	}
}
