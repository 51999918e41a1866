package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// A tree loads within a quarter more than its footprint, and not within half of it, whatever the size of its nodes.
func TestTreeLimitFollowsTheFootprint(t *testing.T) {
	tooLarge := errors.New("too large")
	for size, nodes := range map[int]int{0: 100_000, 3000: 3000, 100_000: 100} {
		data := tree.New()
		for i := range nodes {
			op := sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/", i), Data: make([]byte, size), ACL: sdk.OpenACL()}
			data.Write(tree.Stamp{Zxid: int64(i + 1)}, tree.Actor{}, &op, nil)
		}
		var saved bytes.Buffer
		if err := data.Save(&saved); err != nil {
			t.Fatal(err)
		}
		for limit, want := range map[int64]error{data.Footprint() / 4 * 5: nil, data.Footprint() / 2: tooLarge} {
			_, err := TreeLimit{limit, tooLarge}.load(bytes.NewReader(saved.Bytes()), func(size int) []byte { return make([]byte, size) })
			if !errors.Is(err, want) {
				t.Errorf("nodes of %d bytes with a footprint of %d, limit %d: %v", size, data.Footprint(), limit, err)
			}
		}
	}
}
