package accounts

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/sdk/access"
)

// The table forgets the oldest removed spaces. Their changes lie before FormerFloor, where no reader begins.
func TestForgottenSpacesLieBeforeTheFloor(t *testing.T) {
	table := New()
	for zxid := int64(1); zxid <= access.MaxSpaces+10; zxid++ {
		path := fmt.Sprint("/s", zxid)
		table.spaces.drop(&access.Space{Path: path}, formerSpace{Path: path, Until: zxid})
	}
	for zxid := int64(1); zxid <= access.MaxSpaces+10; zxid++ {
		if zxid > table.FormerFloor() && !table.WasInSpace(fmt.Sprint("/s", zxid), zxid) {
			t.Fatalf("the change with the zxid %d would be public", zxid)
		}
	}
	if floor := table.FormerFloor(); floor > 11 {
		t.Errorf("the floor is %d", floor)
	}
}
