package client_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

func TestDoLeavesTheSessionAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := client.Dial(t.Context(), clienttest.Start(t).Config("host"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for _, op := range []sdk.Op{
			{Kind: sdk.OpGetData, Path: "/", Watch: true}, {Kind: sdk.OpAddWatch, Path: "/"}, {Kind: sdk.OpAuth}, {Kind: sdk.OpCloseSession},
			{Kind: sdk.OpKeeperMultiRead, Ops: []sdk.Op{{Kind: sdk.OpGetData, Path: "/", Watch: true}}},
		} {
			if _, err := c.Do(t.Context(), op); !errors.Is(err, sdk.CodeUnimplemented) {
				t.Errorf("%v: %v", op.Kind, err)
			}
		}
		if _, err := c.Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: "/missing"}); !errors.Is(err, sdk.CodeNoNode) {
			t.Errorf("a read: %v", err)
		}
	})
}
