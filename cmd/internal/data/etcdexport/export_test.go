package etcdexport

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// The judge .ci/etcd.d/export gives such files to etcd itself.

const root, lastRevision, leaseID = "/etcd", 9, 7

var saved = time.UnixMilli(1.8e12)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stateWith returns a state whose keys all have the revision 5, and a lease of 4.5 s.
func stateWith(t *testing.T, keys int, users ...access.Request) *core.Detached {
	t.Helper()
	built, importer, err := core.NewKeyImporter(root, sdk.OpenACL(), lastRevision, 100, saved)
	check(t, err)
	check(t, importer.AddLease(leaseID, 4500))
	for i := range keys {
		value := sdk.Value{Revisions: sdk.Revisions{Created: 2, Modified: 5, Writes: 3}, Lease: leaseID}
		check(t, importer.AddKey(&sdk.Key{Key: fmt.Sprintf("\xff/%04d", i), Data: []byte("v"), Value: value}))
	}
	check(t, importer.AddUsers(users))
	state, snapshot := core.NewDetached(), new(bytes.Buffer)
	_, err = built.WriteTo(snapshot)
	check(t, err)
	check(t, state.Restore(snapshot))
	return state
}

// export exports a state, compares the checksum, and returns the values of each bucket.
func export(t *testing.T, state *core.Detached, options Options) (*Report, map[string][][]byte) {
	t.Helper()
	report, err := Export(state, filepath.Join(t.TempDir(), "db"), options)
	check(t, err)
	file, err := os.ReadFile(report.Snapshot)
	check(t, err)
	if sum := sha256.Sum256(file[:len(file)/512*512]); !bytes.HasSuffix(file, sum[:]) {
		t.Error("the file does not end with its sum")
	}
	db, err := bbolt.Open(report.Snapshot, 0, &bbolt.Options{ReadOnly: true})
	check(t, err)
	defer db.Close()
	values := map[string][][]byte{}
	check(t, db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(_, value []byte) error {
				values[string(name)] = append(values[string(name)], bytes.Clone(value))
				return nil
			})
		})
	}))
	return report, values
}

func expect(t *testing.T, stored []byte, want proto.Message) {
	t.Helper()
	got := want.ProtoReflect().New().Interface()
	check(t, proto.Unmarshal(stored, got))
	if !proto.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func warns(r *Report, text string) bool {
	return strings.Contains(strings.Join(r.Warnings, "\n"), text)
}

func TestCompleteDataKeepTheirRevisionsAndLeases(t *testing.T) {
	const keys = keysPerCommit + 2
	report, values := export(t, stateWith(t, keys), Options{Complete: true})
	for i := range keys {
		expect(t, values["key"][i], &mvccpb.KeyValue{
			Key: fmt.Appendf(nil, "\xff/%04d", i), Value: []byte("v"), CreateRevision: 2, ModRevision: 5, Version: 3, Lease: leaseID,
		})
	}
	expect(t, values["lease"][0], &leasepb.Lease{ID: leaseID, TTL: 5})
	if got := fmt.Sprintf("%x", values["meta"][0]); got != "000000000000000a5f0000000000000000" {
		t.Errorf("the compacted revision is %s", got)
	}
	if !report.Open || !warns(report, "OPEN") || warns(report, "no keys") {
		t.Errorf("the report is %+v", report)
	}
}

func TestOlderBackupRepeatsNoRevisionAndRenewsNoLease(t *testing.T) {
	state := stateWith(t, 1)
	first, _ := export(t, state, Options{Now: saved})
	later, values := export(t, state, Options{Now: saved.Add(time.Hour)})
	if first.Revision <= lastRevision || later.Revision < first.Revision+3600*100_000 {
		t.Errorf("the revision is %d, and %d an hour later", first.Revision, later.Revision)
	}
	key := new(mvccpb.KeyValue)
	check(t, proto.Unmarshal(values["key"][0], key))
	expect(t, values["lease"][0], &leasepb.Lease{ID: key.GetLease(), TTL: 5})
	if key.GetLease() == leaseID || !warns(later, "--complete") {
		t.Errorf("the key is %v, and the report %+v", key, later)
	}
}

func TestUsersKeepTheirRolesAndThePasswordsThatEtcdCanCheck(t *testing.T) {
	fromEtcd, err := bcrypt.GenerateFromPassword([]byte("old"), bcrypt.MinCost)
	check(t, err)
	fromGrove, err := access.HashPassword("", "top", false)
	check(t, err)
	user := func(name string, password *access.Password, roles ...string) access.Request {
		return access.Request{Do: access.AddAccount, Keys: root, Name: "etcd/" + name, Password: password, Roles: roles}
	}
	state := stateWith(t, 0,
		access.Request{Do: access.AddRole, Keys: root, Name: "etcd/db"},
		access.Request{Do: access.ChangeRole, Keys: root, Name: "etcd/db", Range: &access.Range{Start: "a", End: "b", Perms: access.Perms(sdk.PermRead)}},
		user("copied", &access.Password{Hash: string(fromEtcd)}, "etcd/db"), user("kube", nil), user("new", fromGrove),
		user("root", fromGrove, "etcd/root"), access.Request{Do: access.EnableKeys, Keys: root})
	if _, err := Export(state, filepath.Join(t.TempDir(), "db"), Options{}); !strings.Contains(fmt.Sprint(err), "password of root") {
		t.Errorf("without the password of root: %v", err)
	}
	report, values := export(t, state, Options{Passwords: map[string]string{"root": "typo"}})
	stored, usual := values["authUsers"], &authpb.UserAddOptions{}
	expect(t, stored[0], &authpb.User{Name: []byte("copied"), Password: fromEtcd, Roles: []string{"db"}, Options: usual})
	expect(t, stored[1], &authpb.User{Name: []byte("kube"), Options: &authpb.UserAddOptions{NoPassword: true}})
	expect(t, stored[2], &authpb.User{Name: []byte("new"), Options: usual})
	read := &authpb.Permission{PermType: authpb.Permission_READ, Key: []byte("a"), RangeEnd: []byte("b")}
	expect(t, values["authRoles"][0], &authpb.Role{Name: []byte("db"), KeyPermission: []*authpb.Permission{read}})
	if !slices.Equal(values["auth"][0], []byte{1}) || report.Open || !warns(report, `for ["new"]`) || !warns(report, `Grove: ["root"]`) {
		t.Errorf("the report is %+v", report)
	}
}

func TestRefusedExportChangesNoFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "db")
	check(t, os.WriteFile(file, []byte("mine"), 0o600))
	for want, options := range map[string]Options{
		"exists already": {}, "its roots: /etcd": {Root: "/other"}, `names "ann"`: {Passwords: map[string]string{"ann": "x"}},
	} {
		if _, err := Export(stateWith(t, 1), file, options); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, err := Export(core.NewDetached(), file, Options{}); !strings.Contains(fmt.Sprint(err), "no keys") {
		t.Errorf("without a root: %v", err)
	}
	content, _ := os.ReadFile(file)
	if left, _ := os.ReadDir(dir); len(left) != 1 || string(content) != "mine" {
		t.Errorf("the folder has %v, and the file %.20q", left, content)
	}
}

func TestUnfinishedCopyIsPartial(t *testing.T) {
	for revision, want := range map[int64]bool{499: true, 500: false} {
		if isPartialCopy(sdk.KeyStatus{Revision: revision, Data: []byte(`{"copy":{"base":500}}`)}) != want {
			t.Errorf("at revision %d, want %v", revision, want)
		}
	}
}

func TestFileOfPasswords(t *testing.T) {
	file := filepath.Join(t.TempDir(), "passwords")
	for text, want := range map[string]string{"a:b:c\r\n\nd:e": "map[a:b:c d:e]", "a:b\nsecret": "line 2", "a:b\na:c": "repeats"} {
		check(t, os.WriteFile(file, []byte(text), 0o600))
		if got := fmt.Sprint(ReadPasswords(file)); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q gives %s", text, got)
		}
	}
}
