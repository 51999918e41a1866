package foreign

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	etcdLog  = "0000000000000000-0000000000000000.wal"
	groveLog = "00000000000000000001-0000000000000000.wal"
)

// create makes files in a new working folder. Each is NAME or NAME=TEXT.
func create(t *testing.T, files string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for file := range strings.FieldsSeq(files) {
		name, text, _ := strings.Cut(file, "=")
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEveryFolderOfAnotherServerIsRefusedWithTheCommandThatMovesIt(t *testing.T) {
	for _, c := range []struct{ files, folders, command string }{
		{"d/member/snap/db d/member/wal/" + etcdLog, "d d/ d/member d/member/snap d/member/wal", "'grove etcd copy'"},
		{"d/member/snap/db w/" + etcdLog, "d d/member w", "'grove etcd copy'"},
		{"debian/default/member/snap/db redhat/default.etcd/member/snap/db volume/data/member/snap/db", "debian redhat volume", "'grove etcd copy'"},
		{"d/LOCK d/member/snap/db", "d", "'grove etcd copy'"},
		{"d/myid d/version-2/snapshot.0 d/version-2/log.1", "d d/version-2", "restore --zookeeper DIR --data"},
		{"d/version-2/snapshot.1a.snappy", "d d/version-2", "restore --zookeeper DIR --data"},
		{"d/version-2/log.100000001 mounted/log.1=ZKLG", "d d/version-2 mounted", "--zookeeper-logs DIR --data"},
		{
			"d/coordination/log/changelog_1_100000.bin d/coordination/snapshots/snapshot_100.bin.zstd",
			"d d/coordination d/coordination/log d/coordination/snapshots", "--keeper HOST:PORT",
		},
		{"d/logs/changelog_1_100000.bin.zstd", "d d/logs", "--keeper HOST:PORT"},
	} {
		create(t, c.files)
		for dir := range strings.FieldsSeq(c.folders) {
			want := strings.ReplaceAll(c.command, "DIR", dir)
			if err := Check(dir); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s among %s: %v, want %s", dir, c.files, err, want)
			}
		}
	}
}

func TestOtherFoldersAreAccepted(t *testing.T) {
	for files, dir := range map[string]string{
		"":                                   "missing",
		"d/lost+found/x d/log.1=text d/db":   "d",
		"d/wal/" + groveLog:                  "d",
		"d/node.id d/member/snap/db":         "d",
		"d/cluster.id d/version-2/log.1":     "d",
		"d/version-2/snapshot.0":             "d/grove",
		"d/member/snap/db d/grove/LOCK":      "d/grove",
		"d/myid d/version-2.old/snapshot.0":  "d",
		"d/neighbour/version-2/snapshot.100": "d",
	} {
		create(t, files)
		if err := Check(dir); err != nil {
			t.Errorf("%s among %s: %v", dir, files, err)
		}
	}
}
