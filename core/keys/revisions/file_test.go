package revisions

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/sdk"
)

// Release 0.4.0 has written the files in testdata. Encryption differs each time, so only clear text must have equal bytes.
// The content is too short to be compressed, so every processor gives the same bytes.
func TestFormatIsThatOfTheRelease(t *testing.T) {
	head := header{root: -2, after: position{7, 1}, last: position{8, 0}, firstZxid: 1 << 40, lastZxid: 1<<40 + 3}
	after, before := sdk.Key{Key: "/a", Data: []byte("new")}, sdk.Key{Key: "/a", Data: []byte("old")}
	after.Created, after.Modified, after.Writes, after.Lease = 3, 8, 2, 300
	before.Created, before.Modified, before.Writes = 3, 3, 1
	var want page
	want.add(head.after, &sdk.KeyEvent{Key: after, Previous: &before}, false)

	for name, keys := range map[string]ciphertest.Keys{"clear": {""}, "encrypted": {"first"}} {
		released, _ := os.ReadFile("testdata/0.4.0-" + name)
		written, err := seal(head, want.content, keys, new(buffers))
		if err != nil || len(written) != len(released) || name == "clear" && !bytes.Equal(written, released) {
			t.Errorf("this version writes\n% x\nand the release\n% x\n%v", written, released, err)
		}
		for _, file := range [][]byte{released, written} {
			if got, p, err := unseal(file, keys); err != nil || got != head || !bytes.Equal(p.content, want.content) {
				t.Errorf("%s: %+v, %+v, %v", name, got, p, err)
			}
		}
	}
}

func TestKeyWhoseIDDoesNotFitSealsNothing(t *testing.T) {
	if file, err := seal(header{}, nil, ciphertest.Keys{strings.Repeat("k", 256)}, new(buffers)); err == nil {
		t.Errorf("the file has %d bytes", len(file))
	}
}
