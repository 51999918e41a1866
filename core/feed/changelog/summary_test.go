package changelog

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

func TestSummaryGetsShallowerAndLosesNoPath(t *testing.T) {
	for pattern, depth := range map[string]int{"/a/b/c/%d": 3, "/a/b/%d": 2, "/a/%d/c": 1, "/%d": 0} {
		page := &Page{transactions: []sdk.Transaction{{Changes: []sdk.Change{{Path: "/first/x/y/z"}}}, {}}}
		for i := range 2 * maxPrefixes {
			page.transactions[1].Changes = append(page.transactions[1].Changes, sdk.Change{Path: fmt.Sprintf(pattern, i)})
		}
		s := summarize(page)
		if s.depth != depth || s.excludes([]string{"/other"}) != (depth > 0) {
			t.Errorf("%s: depth %d, want %d", pattern, s.depth, depth)
		}
		for _, path := range []string{"/first/x/y/z", fmt.Sprintf(pattern, 0), fmt.Sprintf(pattern, 2*maxPrefixes-1)} {
			for ; path != ""; path, _ = sdk.SplitPath(path) {
				if s.excludes([]string{path}) {
					t.Errorf("%s: the summary excludes %s", pattern, path)
				}
			}
		}
		page.transactions = append(page.transactions, sdk.Transaction{Changes: []sdk.Change{{Kind: feed.Omitted, Path: "/a"}}})
		if summarize(page).excludes([]string{"/other"}) {
			t.Errorf("%s: a reader would skip a gap", pattern)
		}
	}
}
