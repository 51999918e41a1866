package subtree_test

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// withoutMultiRead is a session with ZooKeeper 3.5.
type withoutMultiRead struct{ *client.Client }

func (s withoutMultiRead) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Kind == sdk.OpMultiRead || op.Kind == sdk.OpGetNode {
		return sdk.Result{}, sdk.CodeUnimplemented
	}
	return s.Client.Do(ctx, op)
}

func TestExportReadsAnOldServerNodeByNode(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, err := client.Dial(t.Context(), clienttest.Start(t).Config("a"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.CreateParents(t.Context(), "/a/b", nil, sdk.ModePersistent, nil); err != nil {
			t.Fatal(err)
		}
		cluster, err := subtree.Open(t.Context(), withoutMultiRead{c}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if export, err := cluster.Export(t.Context(), "/a", subtree.ExportOptions{}); err != nil || export.Len() != 2 || !export.NoInstant {
			t.Errorf("%+v, %v", export, err)
		}
	})
}
