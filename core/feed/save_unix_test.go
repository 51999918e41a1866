//go:build unix

package feed_test

import (
	"bytes"
	"math"
	"strings"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

func TestSaveRefusesALengthThatDoesNotFit(t *testing.T) {
	huge, err := syscall.Mmap(-1, 0, math.MaxInt32+1, syscall.PROT_NONE, syscall.MAP_ANON|syscall.MAP_PRIVATE) // takes no memory
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Munmap(huge)
	counted := &sdk.Counted{Before: sdk.Value{Revisions: sdk.Revisions{Writes: 1}}}
	for name, change := range map[string]sdk.Change{
		"data":           {Kind: sdk.Changed, Path: "/a", Data: huge},
		"previous value": {Kind: sdk.Changed, Path: "/a", Counted: counted, Previous: &sdk.Previous{Data: huge}},
	} {
		w := feed.New(feed.Limits{Bytes: 1 << 40})
		w.Append(sdk.Transaction{Zxid: 1, Changes: []sdk.Change{change}})
		if err := w.Save(new(bytes.Buffer)); err == nil || !strings.Contains(err.Error(), "length 2147483648") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
