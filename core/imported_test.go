package core

import (
	"bytes"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// TestImportedState has a cluster begin with what the files of a ZooKeeper server contain. Its client goes on with its
// session, and times are those of now.
func TestImportedState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const owner, last = 0x1000000000000a1, 0x500000007
		hourAgo := time.Now().Add(-time.Hour).UnixMilli()
		state := NewImported(last - 1)
		node := func(path string, ttl, session int64) {
			t.Helper()
			stat := sdk.Stat{Czxid: 5, Mzxid: 5, Pzxid: 5, Ctime: hourAgo, Mtime: hourAgo, EphemeralOwner: session}
			if err := state.Node(&txn.ForeignNode{Path: path, ACL: sdk.OpenACL(), TTL: ttl, Stat: stat}); err != nil {
				t.Fatal(err)
			}
		}
		if err := state.Session(txn.ForeignSession{ID: owner, Timeout: 30000}); err != nil {
			t.Fatal(err)
		}
		node("/", 0, 0)
		node("/lock", 0, owner)
		node("/day", 24*time.Hour.Milliseconds(), 0)
		made := sdk.Op{Kind: sdk.OpCreate, Path: "/late", ACL: sdk.OpenACL(), Version: -1}
		if err := state.Transaction(&txn.Followed{Zxid: last, Time: hourAgo + 5, Ops: []sdk.Op{made}}); err != nil {
			t.Fatal(err)
		}
		var snapshot bytes.Buffer
		if _, err := state.WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		backup := disk.Backup{Snapshot: &snapshot, Index: 1, Term: 1, Name: "x", Entries: func(func(disk.Stored, error) bool) {}}
		if err := disk.Create(dir, []cluster.Member{{ID: "n1", Addr: "127.0.0.1:1"}}, backup); err != nil {
			t.Fatal(err)
		}

		n := openQuiet(t, Config{ID: "n1", Dir: dir, PeerListener: listen(t), Sweep: 10 * time.Millisecond})
		awaitServing(t, n)
		password := sdk.DerivedPassword(owner)
		openClient(t, n, sdk.Login{SessionID: owner, Password: password[:], LastZxid: last})
		const elected = 0x600000000 // clients have seen this zxid if the ensemble had another leader before it stopped
		c := openClient(t, n, sdk.Login{SessionID: owner, Password: password[:], LastZxid: elected})
		if c.Info().ID != owner {
			t.Errorf("the session is %#x", c.Info().ID)
		}
		if lock := c.must(get("/lock")); lock.Result.Stat.EphemeralOwner != owner || lock.Result.Stat.Ctime != hourAgo {
			t.Errorf("/lock has %+v", lock.Result.Stat)
		}
		c.must(create("/now", ""))
		now := c.must(get("/now")).Result.Stat
		if late := time.Since(time.UnixMilli(now.Ctime)).Abs(); late > time.Minute || now.Czxid <= last {
			t.Errorf("/now has %+v", now)
		}
		c.must(sdk.Op{Kind: sdk.OpCreateTTL, Path: "/soon", Mode: sdk.ModeTTL, TTL: 1, ACL: sdk.OpenACL()})
		await(t, "the node with a short time to live goes", func() bool { return c.ask(get("/soon")).Code == sdk.CodeNoNode })
		c.must(get("/day"))
	})
}

// TestMissingACL refuses a state in which nobody has said who may use a node.
func TestMissingACL(t *testing.T) {
	state := NewImported(5)
	if err := state.Node(&txn.ForeignNode{Path: "/a"}); err != nil {
		t.Fatal(err)
	}
	if _, err := state.WriteTo(new(bytes.Buffer)); err == nil || err.Error() != "the ACL of the node /a is missing" {
		t.Error(err)
	}
	setACL := sdk.Op{Kind: sdk.OpSetACL, Path: "/a", ACL: sdk.OpenACL(), Version: 1}
	if err := state.Transaction(&txn.Followed{Zxid: 6, Ops: []sdk.Op{setACL}}); err != nil {
		t.Fatal(err)
	}
	if _, err := state.WriteTo(new(bytes.Buffer)); err != nil {
		t.Error(err)
	}
}
