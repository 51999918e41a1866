package footprint

import (
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func ofPut(root, key string) []Key {
	put := sdk.KeyStep{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: key}}
	return Append(nil, &sdk.Op{Kind: sdk.OpKeys, Path: root, Keys: &sdk.KeyTxn{Then: []sdk.KeyStep{put}}})
}

func TestAPutChangesTheRangesAboveItsKey(t *testing.T) {
	got := ofPut("/etcd", "/a/b")
	for _, want := range []Key{{Aspect: Anything}, {"/etcd/a/b", Data}, {"/etcd/a", Below}, {"/etcd", Below}} {
		if !slices.Contains(got, want) || len(got) != 4 {
			t.Errorf("the footprint is %v, want four keys with %v", got, want)
		}
	}
}

// A session copies each path of a footprint. With all parents, a key of 64 KiB would take 4 GiB.
func TestTheFootprintOfADeepKeyIsSmall(t *testing.T) {
	for _, root := range []string{"/etcd", ""} { // Apply refuses the second, but only later
		for _, key := range []string{strings.Repeat("/", 64<<10), "/" + strings.Repeat("a", 64<<10) + strings.Repeat("/a", 20)} {
			size := 0
			for _, k := range ofPut(root, key) {
				size += len(k.Path)
			}
			if size > 3*len(key) {
				t.Fatalf("the footprint of a key of %d bytes has %d", len(key), size)
			}
		}
	}
}
