package migration

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

const (
	owner = 0x1000000000000a1 // a session that lives
	gone  = 0x1000000000000a2 // a session that ends
	time0 = 1_600_000_000_000
)

var alone = []cluster.Member{{ID: "n1", Addr: "127.0.0.1:2881"}}

// snapshotAt writes a snapshot with a zxid into a dataDir.
func snapshotAt(t *testing.T, dataDir string, zxid int64, sessions []zkdata.Session, nodes ...zkdata.Node) string {
	t.Helper()
	path := zkdata.SnapshotPath(dataDir, zxid)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	f, more := os.Create(path)
	if err := errors.Join(err, more); err != nil {
		t.Fatal(err)
	}
	w, err := zkdata.NewSnapshotWriter(f, sessions, [][]sdk.ACL{sdk.OpenACL()})
	for i := range nodes {
		nodes[i].ACL = sdk.OpenACL()
		err = errors.Join(err, w.Node(&nodes[i]))
	}
	if err := errors.Join(err, w.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
	return path
}

// logAt writes a log whose first transaction has a zxid. The others follow on it.
func logAt(t *testing.T, dataDir string, zxid int64, txns ...zkdata.Txn) string {
	t.Helper()
	b := append([]byte("ZKLG"), 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0)
	for i := range txns {
		txns[i].Zxid, txns[i].Time = zxid+int64(i), time0+zxid+int64(i)
		body, err := zkdata.AppendTxn(nil, &txns[i])
		if err != nil {
			t.Fatal(err)
		}
		b = binary.BigEndian.AppendUint64(b, uint64(adler32.Checksum(body)))
		b = append(append(binary.BigEndian.AppendUint32(b, uint32(len(body))), body...), 'B')
	}
	path := filepath.Join(dataDir, "version-2", fmt.Sprintf("log.%x", zxid))
	if err := os.WriteFile(path, append(b, make([]byte, 100)...), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func create(path string) zkdata.Txn {
	return zkdata.Txn{Op: zkdata.Op{Type: sdk.OpCreate, Path: path, ACL: sdk.OpenACL(), ParentCversion: -1}}
}

// TestFormatsOfOldReleases reads what ZooKeeper 3.4 and 3.5 wrote: creations without the counter of the parent, ends
// of sessions without the paths of their nodes, and times to live as 3.5.3 stored them.
func TestFormatsOfOldReleases(t *testing.T) {
	dir := t.TempDir()
	snapshotAt(t, dir, 5, []zkdata.Session{{ID: gone, Timeout: 4000}, {ID: owner, Timeout: 9000}},
		zkdata.Node{Path: "/", Stat: zkdata.Stat{Cversion: 3}},
		zkdata.Node{Path: "/a", Stat: zkdata.Stat{Czxid: 2, Mzxid: 4, Cversion: 7, Version: 2, Pzxid: 5}},
		zkdata.Node{Path: "/a/lock", Stat: zkdata.Stat{Czxid: 3, Mzxid: 3, Pzxid: 3, Owner: gone}},
		zkdata.Node{Path: "/a/mine", Stat: zkdata.Stat{Czxid: 5, Mzxid: 5, Pzxid: 5, Owner: owner}},
		zkdata.Node{Path: "/ttl", Stat: zkdata.Stat{Czxid: 1, Mzxid: 1, Pzxid: 1, Owner: -1<<63 | 60000}},
	)
	end := zkdata.Txn{Session: gone, Op: zkdata.Op{Type: sdk.OpCloseSession}}
	logAt(t, dir, 6, create("/a/b"), end, create("/a/c"))
	state, taken, err := read(Source{Data: dir})
	if err != nil {
		t.Fatal(err)
	}
	if taken.Zxid != 8 || taken.Transactions != 3 || taken.Sessions != 1 {
		t.Errorf("%+v", taken)
	}
	got := make(map[string]txn.ForeignNode)
	if err := state.Export(func(n *txn.ForeignNode) error { got[n.Path] = *n; return nil }); err != nil {
		t.Fatal(err)
	}
	if a := got["/a"].Stat; a.Cversion != 9 || a.Pzxid != 8 || a.Version != 2 || a.Mzxid != 4 {
		t.Errorf("/a has %+v", a)
	}
	if _, there := got["/a/lock"]; there || got["/a/mine"].Stat.EphemeralOwner != owner || got["/ttl"].TTL != 60000 {
		t.Errorf("the nodes are %+v", got)
	}
	if c := got["/a/c"].Stat; c.Czxid != 8 || c.Ctime != time0+8 {
		t.Errorf("/a/c has %+v", c)
	}
}

// TestDamagedSnapshot reads the snapshot before it, if the log has everything since.
func TestDamagedSnapshot(t *testing.T) {
	dir := t.TempDir()
	root := zkdata.Node{Path: "/"}
	snapshotAt(t, dir, 5, nil, root)
	damaged := snapshotAt(t, dir, 7, nil, root)
	if err := os.Truncate(damaged, 50); err != nil {
		t.Fatal(err)
	}
	log := logAt(t, dir, 6, create("/a"), create("/b"), create("/c"))
	state, taken, err := read(Source{Data: dir})
	want := damaged + ": at byte 50: it ends too early"
	if err != nil || taken.Zxid != 8 || state.Nodes() != 7 || len(taken.Damaged) != 1 || !strings.HasPrefix(taken.Damaged[0], want) {
		t.Errorf("%+v, %v", taken, err)
	}
	if err := os.Remove(log); err != nil {
		t.Fatal(err)
	}
	log = logAt(t, dir, 8, create("/c"))
	_, _, err = read(Source{Data: dir})
	if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), log+": at byte 16: transaction 0x8 follows on 0x5") {
		t.Errorf("%v", err)
	}
}

// TestBadFiles gives an error in one line for each kind of damage, and leaves the target as it was.
func TestBadFiles(t *testing.T) {
	root := zkdata.Node{Path: "/"}
	for want, prepare := range map[string]func(t *testing.T, dir string){
		"DIR contains no snapshot of ZooKeeper": func(t *testing.T, dir string) {},
		"DIR/version-2/snapshot.5: at byte 40: it ends too early": func(t *testing.T, dir string) {
			if err := os.Truncate(snapshotAt(t, dir, 5, nil, root), 40); err != nil {
				t.Fatal(err)
			}
		},
		"DIR/version-2/snapshot.5: at byte 293: the node /a/b has no parent": func(t *testing.T, dir string) {
			snapshotAt(t, dir, 5, nil, root, zkdata.Node{Path: "/c"}, zkdata.Node{Path: "/a/b"})
		},
		"DIR/version-2/log.8: at byte 16: transaction 0x8 follows on 0x5": func(t *testing.T, dir string) {
			snapshotAt(t, dir, 5, nil, root)
			logAt(t, dir, 8, create("/a"))
		},
		"DIR/version-2/log.6: at byte 4: it begins with": func(t *testing.T, dir string) {
			snapshotAt(t, dir, 5, nil, root)
			if err := os.WriteFile(filepath.Join(dir, "version-2", "log.6"), []byte("something else, and long"), 0o600); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(want, func(t *testing.T) {
			source, target := t.TempDir(), t.TempDir()
			prepare(t, source)
			missing := filepath.Join(target, "missing")
			for _, dir := range []string{missing, target} {
				_, err := Restore(Source{Data: source}, dir, "n1", alone, nil)
				if err == nil || !strings.HasPrefix(err.Error(), strings.ReplaceAll(want, "DIR", source)) || strings.Contains(err.Error(), "\n") {
					t.Errorf("%v", err)
				}
			}
			if left, err := os.ReadDir(target); err != nil || len(left) > 0 {
				t.Errorf("%v: the target has %v", err, left)
			}
		})
	}
}

// TestTargets checks that no folder with data is touched.
func TestTargets(t *testing.T) {
	source, used := t.TempDir(), t.TempDir()
	snapshotAt(t, source, 5, nil, zkdata.Node{Path: "/"})
	if _, err := Restore(Source{Data: source}, source, "n1", alone, nil); err == nil || !strings.Contains(err.Error(), "is not empty") {
		t.Error(err)
	}
	node := filepath.Join(used, "node")
	if _, err := Restore(Source{Data: source}, node, "n1", alone, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := Export(node, source, backupkey.Keys{}); err == nil || !strings.Contains(err.Error(), "is not empty") {
		t.Error(err)
	}
	back := filepath.Join(used, "back")
	if _, err := Export(source, back, backupkey.Keys{}); err == nil {
		t.Error("a folder of ZooKeeper is exported as one of Grove")
	}
	if _, err := os.Stat(back); !errors.Is(err, os.ErrNotExist) {
		t.Error("the target was touched:", err)
	}
}

// A node beyond the default of zookeeper.max_frame is copied, and the report names that key.
func TestALargeNodeIsCopied(t *testing.T) {
	const size = 2 << 20
	source, node := t.TempDir(), filepath.Join(t.TempDir(), "node")
	snapshotAt(t, source, 5, nil, zkdata.Node{Path: "/"}, zkdata.Node{Path: "/large", Data: make([]byte, size)})
	taken, err := Restore(Source{Data: source}, node, "n1", alone, nil)
	if err != nil || len(taken.Left) != 1 || taken.Left[0].Paths[0] != "/large" || !strings.Contains(taken.Left[0].Advice, "zookeeper.max_frame") {
		t.Fatalf("%+v, %v", taken.Left, err)
	}
	if given, err := Export(node, t.TempDir(), backupkey.Keys{}); err != nil || given.Buffer < size {
		t.Errorf("the folder lacks the data: %+v, %v", given, err)
	}
}

// TestMembers restores the members of a cluster, each from the files of another server. Those with the same contents
// belong to the same cluster.
func TestMembers(t *testing.T) {
	members := append(alone, cluster.Member{ID: "n2", Addr: "127.0.0.1:2882"})
	id := func(nodes ...zkdata.Node) string {
		source, dir := t.TempDir(), t.TempDir()
		snapshotAt(t, source, 5, []zkdata.Session{{ID: owner, Timeout: 9000}, {ID: gone, Timeout: 4000}}, nodes...)
		if _, err := Restore(Source{Data: source}, dir, "n2", members, nil); err != nil {
			t.Fatal(err)
		}
		report, err := offline.Inspect(dir)
		if err != nil {
			t.Fatal(err)
		}
		return report.Cluster
	}
	root, a, b := zkdata.Node{Path: "/"}, zkdata.Node{Path: "/a"}, zkdata.Node{Path: "/b"}
	first := id(root, a, b)
	if second := id(root, b, a); second != first {
		t.Errorf("the same nodes in another order give the cluster %s, and not %s", second, first)
	}
	if other := id(root, a); other == first {
		t.Error("other nodes give the same cluster")
	}
}
