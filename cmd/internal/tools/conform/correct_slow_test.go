//go:build slow && unix

package conform

import (
	"os"
	"sync"
	"testing"
)

// Correct followers of several kinds conform, although they have none of the optional interfaces.
func TestCorrectFollowersConform(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup // they mostly wait, so they run at once
	for _, kind := range []string{"mirror", "subtree", "ends", "floor"} {
		all.Go(func() {
			_, err := Run(t.Context(), Subject{Path: self, Args: []string{"program", kind}}, func(r Result) {
				if r.Outcome == Failed {
					t.Errorf("%s: %+v", kind, r)
				}
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}
