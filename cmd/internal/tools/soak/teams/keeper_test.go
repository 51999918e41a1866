package teams

import (
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// The check of privacy ignores errors, so each read must be able to find a node that no space hides.
func TestKeepersReadsFindAnOpenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		k, err := client.Dial(t.Context(), clienttest.Start(t).Config("host"))
		check(err)
		c, node := keeperConn{zooKeeperConn{k}}, (&team{name: "ann"}).node("keeper")
		defer c.close()
		_, _, err = k.Get(t.Context(), wire.KeeperFlagsPath)
		check(err)
		if found, err := c.search(t.Context(), node); len(found) > 0 || err != nil {
			t.Errorf("%v find a missing node: %v", found, err)
		}
		_, err = k.Do(t.Context(), sdk.Op{Kind: sdk.OpPut, Path: node, Data: []byte("value"), Version: sdk.AnyVersion})
		check(err)
		if data, err := c.get(t.Context(), node); string(data) != "value" {
			t.Errorf("get: %q, %v", data, err)
		}
		if found, err := c.search(t.Context(), node); len(found) != 4 {
			t.Errorf("only %v find the node: %v", found, err)
		}
	})
}
