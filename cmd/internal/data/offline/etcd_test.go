package offline

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/etcd/snapshot"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

func keyOf(name string, lease int64) sdk.Key {
	return sdk.Key{Key: name, Value: sdk.Value{Revisions: sdk.Revisions{Created: 2, Modified: 5, Writes: 3}, Lease: lease}}
}

func fromEtcdctl(private bool, keys ...sdk.Key) []byte {
	var file bytes.Buffer
	w := snapshot.NewWriter(&file, 1024, snapshot.Head{Root: "/teams/etcd", Revision: 9, Zxid: 100, Index: 4, Term: 2, Saved: time.UnixMilli(1e12)})
	_ = w.Lease(7, 5000)
	for i := range keys {
		_ = w.Key(&keys[i])
	}
	_ = w.End(private)
	return file.Bytes()
}

func pipeOf(t testing.TB, file []byte) Source {
	s, err := OpenSource("-", bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestFileOfEtcdctlIsABackup(t *testing.T) {
	deep := strings.Repeat("/d", 3*sdk.MaxPutParents)
	from := pipeOf(t, fromEtcdctl(true, keyOf("/a/b", 7), keyOf("/a", 0), keyOf(deep, 0)))
	state, _, err := from.StateAt(Moment{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	_ = state.Export(func(n *txn.ForeignNode) error {
		if strings.HasPrefix(n.Path, "/teams") && !strings.Contains(n.Path, "/d") || n.TTL > 0 || strings.HasSuffix(n.Path, deep) {
			got = append(got, fmt.Sprintf("%.20s %v %d %d %s", n.Path, n.Data != nil, n.Lease, n.TTL, n.ACL[0].ID))
		}
		return nil
	})
	const want = "/teams false 0 0 anyone, /teams/etcd false 0 0 etcd-frontend, /teams/etcd/a true 0 0 etcd-frontend, " +
		"/teams/etcd/a/b true 7 0 etcd-frontend, /teams/etcd/d/d/d/d/ true 0 0 etcd-frontend, /zookeeper/leases/7 false 0 5000 anyone"
	if strings.Join(got, ", ") != want {
		t.Errorf("the state has %q", got)
	}
	if report, err := from.Inspect(); err != nil || report.OnlyKeys != "/teams/etcd" || from.OnlyKeys() != report.OnlyKeys {
		t.Errorf("the report is %+v, %v", report, err)
	}
}

func TestBadFilesOfEtcdctl(t *testing.T) {
	good, future := fromEtcdctl(false, keyOf("/a", 7)), keyOf("/a", 0)
	future.Modified = 10
	for name, file := range map[string][]byte{
		"cut": good[:len(good)-1], "changed": bytes.Replace(good, []byte("/a"), []byte("/b"), 1),
		"without the lease": fromEtcdctl(false, keyOf("/a", 8)), "with a future key": fromEtcdctl(false, future),
	} {
		if _, err := pipeOf(t, file).Inspect(); !IsDamage(err) {
			t.Errorf("a file %s: %v", name, err)
		}
	}
	bolt := append(binary.LittleEndian.AppendUint32(make([]byte, 16), 0xED0CDAED), make([]byte, 4096)...)
	if _, err := pipeOf(t, bolt).Inspect(); IsDamage(err) || !strings.Contains(fmt.Sprint(err), "grove etcd copy") {
		t.Errorf("a file of etcd itself: %v", err)
	}
}

func FuzzFileOfEtcdctl(f *testing.F) {
	good := fromEtcdctl(false, keyOf("/a", 7), keyOf("b/c", 0))
	f.Add(good[len(snapshot.Magic) : len(good)-sha256.Size])
	f.Fuzz(func(t *testing.T, content []byte) {
		file := append([]byte(snapshot.Magic), content...)
		sum := sha256.Sum256(file)
		if _, err := pipeOf(t, append(file, sum[:]...)).Inspect(); err != nil && !IsDamage(err) && !isBolt(file[:min(len(file), boltBegin)]) {
			t.Error(err)
		}
	})
}
