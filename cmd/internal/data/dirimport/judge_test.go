package dirimport

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A rule demands data of every second directory.
func TestDirectoriesGetDataAtLinearCost(t *testing.T) {
	const count = 500
	var whole transaction
	demands := make(map[*Change]bool)
	for i := range count {
		node := &pair{source: &entry{children: map[string]*entry{}}, children: []*pair{{}}}
		c := &Change{Do: create, Path: fmt.Sprint("/c/d", i), node: node}
		whole.changes, demands[c] = append(whole.changes, c), i%2 == 0
	}
	sent := 0
	try := func(t transaction) (*Change, error) {
		sent += len(t.changes)
		for _, c := range t.changes {
			if demands[c] && c.data == nil {
				return c, &sdk.Refusal{Validator: "json", Reason: "no data"}
			}
		}
		return nil, nil
	}
	if _, err := sendWithFallbacks(whole, try, try); err != nil || sent > 10*count {
		t.Errorf("%d changes were sent: %v", sent, err)
	}
	for c, want := range demands {
		if (c.data != nil) != want {
			t.Errorf("%s has the data %q", c.Path, c.data)
		}
	}
}
