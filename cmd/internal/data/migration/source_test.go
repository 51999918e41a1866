package migration

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// emptyFolder returns a dataDir or dataLogDir without files.
func emptyFolder(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "version-2"), 0o700); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Each folder shows that the server wrote logs that are not there. The restore refuses it, until the operator confirms.
func TestMissingLogs(t *testing.T) {
	const epoch = 1 << 32
	root := zkdata.Node{Path: "/"}
	damagedAt := func(dir string, zxid int64) {
		if err := os.Truncate(snapshotAt(t, dir, zxid, nil, root), 50); err != nil {
			t.Fatal(err)
		}
	}
	for name, prepare := range map[string]func(dir string){
		"only the first snapshot": func(dir string) { snapshotAt(t, dir, 0, nil, root) },
		"several snapshots": func(dir string) {
			snapshotAt(t, dir, 5, nil, root)
			snapshotAt(t, dir, 9, nil, root)
		},
		"the folder of a member": func(dir string) {
			snapshotAt(t, dir, 5, nil, root)
			if err := os.WriteFile(filepath.Join(dir, "myid"), []byte("1"), 0o600); err != nil {
				t.Fatal(err)
			}
		},
		"logs from before a move": func(dir string) {
			logAt(t, dir, 1, create("/a"))
			snapshotAt(t, dir, 5, nil, root)
		},
		"a snapshot with a later write": func(dir string) {
			snapshotAt(t, dir, 5, nil, root, zkdata.Node{Path: "/b", Stat: zkdata.Stat{Czxid: 7, Mzxid: 7}})
			logAt(t, dir, 6, create("/a"))
		},
		"logs that end before a damaged snapshot": func(dir string) {
			snapshotAt(t, dir, 5, nil, root)
			logAt(t, dir, 6, create("/a"))
			damagedAt(dir, 9)
		},
		"logs that skip a damaged snapshot": func(dir string) {
			snapshotAt(t, dir, epoch+5, nil, root)
			damagedAt(dir, epoch+9)
			logAt(t, dir, 2*epoch+1, create("/a"))
		},
		"a parent from a missing log": func(dir string) {
			snapshotAt(t, dir, epoch+5, nil, root)
			logAt(t, dir, 2*epoch+1, create("/a/b"))
		},
		"a version from a missing log": func(dir string) {
			snapshotAt(t, dir, epoch+5, nil, root)
			logAt(t, dir, 2*epoch+1, zkdata.Txn{Op: zkdata.Op{Type: sdk.OpSetData, Path: "/", Version: 2}})
		},
	} {
		dir := emptyFolder(t)
		prepare(dir)
		if _, _, err := read(Source{Data: dir}); err == nil || !strings.Contains(err.Error(), "--zookeeper-logs") {
			t.Errorf("%s: %v", name, err)
		}
		if _, taken, err := read(Source{Data: dir, Logs: dir}); err != nil || taken.Warning == "" {
			t.Errorf("%s, confirmed: %+v, %v", name, taken, err)
		}
	}
}

func TestLogsElsewhere(t *testing.T) {
	data, logs := emptyFolder(t), emptyFolder(t)
	snapshotAt(t, data, 2, nil, zkdata.Node{Path: "/"})
	if _, taken, err := read(Source{Data: data}); err != nil || !strings.Contains(taken.Warning, "--zookeeper-logs") {
		t.Errorf("a snapshot alone: %+v, %v", taken, err)
	}
	if _, _, err := read(Source{Data: data, Logs: logs}); err == nil || !strings.Contains(err.Error(), "has no log") {
		t.Errorf("a wrong folder of logs: %v", err)
	}
	logAt(t, logs, 1, create("/a"), create("/b"))
	if _, taken, err := read(Source{Data: data, Logs: logs}); err != nil || taken.Warning != "" {
		t.Errorf("logs that end with the snapshot: %+v, %v", taken, err)
	}
	newer := logAt(t, data, 3, create("/c"))
	if _, _, err := read(Source{Data: data, Logs: logs}); err == nil || !strings.HasPrefix(err.Error(), newer+" is newer") {
		t.Errorf("a former folder of logs: %v", err)
	}
}

// ZooKeeper 3.4 has only a log at first. That is enough if it begins with the first transaction.
func TestLogWithoutSnapshot(t *testing.T) {
	for first, whole := range map[int64]bool{1: true, 1<<32 + 1: true, 2: false, 2<<32 + 1: false} {
		dir := emptyFolder(t)
		logAt(t, dir, first, create("/a"), create("/a/b"))
		taken, err := Restore(Source{Data: dir}, t.TempDir(), "n1", alone, nil)
		if whole && (err != nil || taken.Nodes != 4+2 || taken.Warning != "") {
			t.Errorf("%#x: %+v, %v", first, taken, err)
		}
		if !whole && (err == nil || !strings.Contains(err.Error(), "does not begin with the first transaction")) {
			t.Errorf("%#x: %v", first, err)
		}
	}
}

// An ephemeral node goes if neither the snapshot nor the log has its session.
func TestOrphansInFiles(t *testing.T) {
	dir := emptyFolder(t)
	snapshotAt(t, dir, 5, nil, zkdata.Node{Path: "/"},
		zkdata.Node{Path: "/copied", Stat: zkdata.Stat{Czxid: 3, Owner: gone}}, zkdata.Node{Path: "/mine", Stat: zkdata.Stat{Czxid: 7, Owner: owner}})
	late := create("/late")
	late.Session, late.Ephemeral = gone, true
	logAt(t, dir, 6, zkdata.Txn{Session: owner, Op: zkdata.Op{Type: zkdata.CreateSession, Timeout: 4000}}, late)
	_, taken, err := read(Source{Data: dir})
	if err != nil || !slices.Equal(taken.Orphans, []string{"/copied", "/late"}) || taken.Nodes != 4+1 {
		t.Errorf("%+v, %v", taken, err)
	}
}

// The export counts what a ZooKeeper with default settings would delete, ignore or refuse.
func TestExportCountsWhatNeedsSettings(t *testing.T) {
	source, node := emptyFolder(t), t.TempDir()
	snapshotAt(t, source, 5, nil, zkdata.Node{Path: "/"}, zkdata.Node{Path: "/a", Data: make([]byte, 1000), Stat: zkdata.Stat{Owner: -1<<56 | 60000}},
		zkdata.Node{Path: "/zookeeper/quota/a"}, zkdata.Node{Path: "/zookeeper/quota/a/zookeeper_limits", Data: []byte("count=-1,bytes=-1=;countHardLimit=7")})
	if _, err := Restore(Source{Data: source}, node, "n1", alone, nil); err != nil {
		t.Fatal(err)
	}
	target := filepath.Join(t.TempDir(), "version-2")
	given, err := Export(node, target, backupkey.Keys{})
	if err != nil || given.TTL != 1 || given.HardQuotas != 1 || given.Buffer != 1088 || filepath.Dir(given.Snapshot) != target {
		t.Errorf("%+v, %v", given, err)
	}
}

// A cluster that was stopped while it copied an ensemble has nothing that ZooKeeper should start with.
func TestExportRefusesPartOfACopy(t *testing.T) {
	var snapshot bytes.Buffer
	if _, err := core.NewImported(5).Detached.WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	node := t.TempDir()
	backup := disk.Backup{Snapshot: io.NopCloser(&snapshot), Index: 1, Term: 1, Name: "part", Entries: func(func(disk.Stored, error) bool) {}}
	if err := offline.Create(node, "n1", alone, backup, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := Export(node, t.TempDir(), backupkey.Keys{}); err == nil || !strings.Contains(err.Error(), "still copying") {
		t.Error(err)
	}
}

// A list of children, or of a session's ephemeral nodes, can be larger than the data of any node.
func TestMessageSizes(t *testing.T) {
	for session, want := range map[int64]int{0: 2 * (4 + len("x")), owner: 2 * (4 + len("/a/x"))} {
		sizes := newMessageSizes()
		for _, path := range []string{"/a/x", "/a/y"} {
			sizes.add(&txn.ForeignNode{Path: path, Stat: sdk.Stat{EphemeralOwner: session}})
		}
		if sizes.largest != messageOverhead+want {
			t.Errorf("session %#x: %d bytes", session, sizes.largest)
		}
	}
}
