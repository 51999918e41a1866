package plugins

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// restoredNode has the term of a cluster that was restored 1,000 seconds after the start of 2020.
type restoredNode struct{ *core.Node }

func (n restoredNode) Status(ctx context.Context) (sdk.Status, error) {
	status, err := n.Node.Status(ctx)
	status.Term += 1_577_837_800_000_000
	return status, err
}

func TestNewKeyRootSkipsRevisionsAfterRestore(t *testing.T) {
	onNewClusters(t, func(t *testing.T, c *newCluster) {
		expect := func(host sdk.Host, root string, want int64) {
			t.Helper()
			c.must(errorOf(Spec{Name: door.ID, Grant: grant(t, "keys:"+root)}.Host(c.ctx, host)))
			if keys, err := c.node.KeyStatus(c.ctx, sdk.KeyRoot(root)); keys.Revision != want || keys.Stat.NumChildren > 0 {
				t.Errorf("%s has revision %d and %d children, want revision %d: %v", root, keys.Revision, keys.Stat.NumChildren, want, err)
			}
		}
		const skipped = 100_000_000
		restored := restoredNode{c.node}
		expect(c.node, "/unfinished", 1)
		expect(restored, "/unfinished", skipped)
		expect(restored, "/new", skipped)
		slowerMember := c.open(c.node, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
		c.must(skipRevisions(c.ctx, restored, slowerMember, "/new"))
		expect(restored, "/new", skipped)
	})
}
