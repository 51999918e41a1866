package recipes

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// The command may take longer than --timeout for a large group, as long as the server answers.
func TestMembersOutlastTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, limit = 4 * subtree.MaxInFlight, 2 * subtree.MaxInFlight * time.Millisecond
		server := clienttest.Start(t)
		c, err := client.Dial(t.Context(), server.Config("a"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ops := []sdk.Op{{Kind: sdk.OpCreate, Path: "/big", ACL: sdk.OpenACL()}}
		for i := range size {
			ops = append(ops, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/big/%04d", i), ACL: sdk.OpenACL()})
		}
		if _, err := c.Multi(t.Context(), ops...); err != nil {
			t.Fatal(err)
		}
		server.Intercept("a", func(sdk.OpKind) clienttest.Fault {
			time.Sleep(time.Millisecond)
			return clienttest.NoFault
		})
		ctx, cancel := timeout.With(t.Context(), limit)
		defer cancel()
		start := time.Now()
		if members, err := listMembers(ctx, c, "/big"); err != nil || len(members) != size || time.Since(start) <= limit {
			t.Errorf("%d members, want %d; after %v: %v", len(members), size, time.Since(start), err)
		}
	})
}
