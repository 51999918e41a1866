package zookeeper_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/sdk/wire"
)

func TestFullQuotaIsBadArgumentsForClickHouse(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c, other := connected(t, address).asClickHouse(), connected(t, address)
		other.create("/full", sdk.ModePersistent)
		other.create("/zookeeper/quota/full", sdk.ModePersistent)
		other.must(sdk.OK, sdk.Op{
			Kind: sdk.OpCreate, Path: "/zookeeper/quota/full/zookeeper_limits", ACL: sdk.OpenACL(), Data: []byte("count=-1,bytes=-1=;countHardLimit=1"),
		})
		other.create("/zookeeper/quota/full/zookeeper_stats", sdk.ModePersistent)
		create := sdk.Op{Kind: sdk.OpCreate, Path: "/full/a", ACL: sdk.OpenACL()}
		other.ends(sdk.CodeQuotaExceeded, create)
		c.ends(sdk.CodeBadArguments, create)
		c.ends(sdk.CodeBadArguments, together(createIfMissing("/full", ""), create))
	})
}

func TestClickHouseWithoutARequiredLoginGetsNoAuth(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{Require: []string{"digest"}})
		connected(t, address).must(sdk.CodeNoAuth, getOf(wire.KeeperFlagsPath))
		connected(t, address).must(sdk.CodeAuthRequired, getOf("/other"))
		if m, _ := connected(t, address).do(wire.XidGrove, getOf(wire.KeeperFlagsPath)); m.Code != sdk.CodeAuthRequired {
			t.Errorf("Grove's own client gets %v", m.Code)
		}
	})
}

// ClickHouse logs in before it asks for the flags, so no foreign client may get a code that ClickHouse does not know.
func TestOnlyGrovesClientIsToldOfTooManySessions(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := keeperServer(t, core.Config{MaxUserSessions: 1})
		var log lineCounter
		address, _ := serve(t, node, zookeeper.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		secret, hash := access.NewToken()
		for _, r := range []access.Request{{Do: access.AddAccount, Name: "ch"}, {Do: access.AddToken, Name: "ch", TokenHash: hash}} {
			if _, err := node.Access(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, r); err != nil {
				t.Fatal(err)
			}
		}
		login := sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte("ch:" + secret)}
		connected(t, address).must(sdk.OK, login)
		time.Sleep(5 * time.Second)

		second := connected(t, address)
		second.ask(wire.XidAuth, login)
		second.expectClosed()
		expectLogged(t, &log, "setting=session.max_per_user")
		if m, _ := connected(t, address).do(wire.XidGrove, login); m.Code != sdk.CodeQuotaExceeded {
			t.Errorf("Grove's own client gets %v", m.Code)
		}
	})
}

func expectLogged(t *testing.T, log *lineCounter, words string) {
	t.Helper()
	synctest.Wait()
	if !strings.Contains(log.String(), words) {
		t.Errorf("the log lacks %q: %s", words, log.String())
	}
}

func TestLogNamesTheSettingsThatClickHouseMustTurnOff(t *testing.T) {
	for version, setting := range map[int32]string{11: "use_xid_64", 12: "pass_opentelemetry_tracing_context"} {
		simtest.Run(t, func(t *testing.T) {
			var log lineCounter
			address, _ := serve(t, newFakeHost(), zookeeper.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			c := dial(t, address)
			c.write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{ProtocolVersion: version, TimeoutMillis: 30000}))
			c.expectClosed()
			expectLogged(t, &log, setting)
		})
	}
}

func TestKeeperHasLoneChecksAndEmptyACLs(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c, other := connected(t, address).asClickHouse(), connected(t, address)
		other.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
		c.ends(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
		c.ends(sdk.OK, together(sdk.Op{Kind: sdk.OpCreateIfNotExists, Path: "/a/b"}))
		c.ends(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: "/a", Version: sdk.AnyVersion})
		if acl := other.must(sdk.OK, sdk.Op{Kind: sdk.OpGetACL, Path: "/a/b"}).Result.ACL; !slices.Equal(acl, sdk.OpenACL()) {
			t.Errorf("the ACL is %v", acl)
		}

		for want, check := range map[sdk.Code]sdk.Op{sdk.OK: {Path: "/a"}, sdk.CodeBadVersion: {Path: "/a", Version: 1}, sdk.CodeNoNode: {Path: "/x"}} {
			check.Kind = sdk.OpCheck
			c.ask(1, check)
			if h, body := c.answer(); h.Code != want || len(body) != 0 {
				t.Errorf("a check gets %v and %x, want %v", h.Code, body, want)
			}
		}
		other.must(sdk.CodeUnimplemented, sdk.Op{Kind: sdk.OpCheck, Path: "/a"})
		other.expectClosed()
	})
}
