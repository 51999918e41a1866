package nodes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// Before each request of the command, one transaction gives the first and the last node the same new number.
func TestExportShowsOneInstantOfABusySubtree(t *testing.T) {
	for _, padding := range []int{0, 300 << 10} { // the subtree needs one request, or several
		withCheckout(t, func(c checkout) {
			c.create("/a/first", "v0", sdk.ModePersistent)
			c.create("/a/z", "v0", sdk.ModePersistent)
			for i := range 4 {
				c.create(fmt.Sprint("/a/idle", i), strings.Repeat("-", padding), sdk.ModePersistent)
			}
			n := 0
			c.server.Intercept("shell", func(sdk.OpKind) clienttest.Fault {
				n++
				data := fmt.Append(nil, "v", n)
				_, err := c.other.Multi(c.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/a/first", Data: data}, sdk.Op{Kind: sdk.OpPut, Path: "/a/z", Data: data})
				c.check(err)
				return clienttest.NoFault
			})
			file := c.run("export /a", 0, "path: /a/z")
			_, first, _ := strings.Cut(file, "path: /a/first\n")
			first, _, _ = strings.Cut(first, "\n")
			if strings.Count(file, first+"\n") != 2 {
				c.Errorf("padding %d: only one node has %q", padding, first)
			}
		})
	}
}

func TestExportOfAGrowingSubtreeNeedsTheFlag(t *testing.T) {
	for _, root := range []string{"/", "/a"} {
		withCheckout(t, func(c checkout) {
			c.create("/a", "", sdk.ModePersistent)
			c.before(sdk.OpMultiRead, func(int) { c.create(sdk.JoinPath(root, "job-"), "", sdk.ModePersistentSequential) })
			if out := c.run("export "+root, 1, "keep changing", "--node-by-node"); strings.Contains(out, "path:") {
				c.Errorf("a failed export prints %s", out)
			}
			c.run("export --node-by-node "+root, 0, "path: /a\n")
		})
	}
}
