package zookeeper_test

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/sdk/wire"
)

// strictHost is a server whose gate requires a login that the frontend does not know of.
type strictHost struct{ sdk.Host }

func (h strictHost) WrappedHost() sdk.Host { return h.Host }

func (h strictHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	login.Require = sdk.Requirement{Schemes: []string{"sasl"}}
	return h.Host.Open(ctx, login)
}

func TestGateRefusesAStrangersQuestionForKeeper(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := keeperServer(t, core.Config{})
		address, _ := serve(t, strictHost{node}, zookeeper.Config{})
		c := connected(t, address)
		c.must(sdk.CodeNoAuth, getOf(wire.KeeperFlagsPath))
		c.ask(100, together(sdk.Op{Kind: sdk.OpDelete, Path: "/a"}))
		c.ask(101, getOf(wire.KeeperVersionPath)) // the look for /keeper is refused too, while the multi may be open
		if m, _ := c.reply(100, sdk.OpMulti); len(m.Result.Multi) != 1 || m.Result.Multi[0].Code != sdk.CodeNoAuth {
			t.Errorf("the multi gets %v and %v", m.Code, m.Result.Multi)
		}
		if m, _ := c.reply(101, sdk.OpGetData); m.Code != sdk.CodeNoAuth {
			t.Errorf("the second question gets %v", m.Code)
		}

		other := connected(t, address)
		for _, path := range []string{"/a", wire.KeeperFlagsPath, "/a"} {
			other.must(sdk.CodeAuthRequired, getOf(path))
		}
	})
}

func TestLateQuestionForKeeperDoesNotMakeAClientClickHouse(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c := connected(t, address)
		c.must(sdk.CodeNoNode, getOf("/a"))
		c.reads(wire.KeeperFlagsPath, allKeeperFlags)
		c.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
	})
}

// The Go client of 0.4.0 asks for the flags as ClickHouse does, if that is the first read of its program.
func TestGrovesOwnOperationsKeepTheirCodes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		put := sdk.Op{Kind: sdk.OpPut, Path: "/leased", Lease: 99}
		for _, op := range []sdk.Op{{Kind: sdk.OpRenewLease, Lease: 99}, together(put)} {
			connected(t, address).ends(sdk.CodeNoLease, op)
			c := connected(t, address).asClickHouse()
			c.ends(sdk.CodeNoLease, op)
			c.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
		}
	})
}
