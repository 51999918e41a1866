package deletedkeys

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

var etcd = Root{Path: "/etcd", Czxid: 7}

func readableBy(user string) []sdk.ACL {
	return []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: user}}}
}

// question is a read of a user, and the verdict that it must get.
type question struct {
	user     string
	span     sdk.KeySpan
	revision int64
	want     Verdict
}

// ask checks the verdicts of a table, and of its copy from a snapshot.
func ask(t *testing.T, table *Table, questions ...question) {
	t.Helper()
	var saved bytes.Buffer
	if err := table.Capture().Save(&saved); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(bytes.NewReader(saved.Bytes()[:saved.Len()-1])); err == nil {
		t.Error("a table without its last byte loads")
	}
	loaded, err := Load(&saved)
	if err != nil {
		t.Fatal(err)
	}
	for name, each := range map[string]*Table{"the table": table, "its snapshot": &loaded} {
		for _, q := range questions {
			permits := func(acl []sdk.ACL, _ string) bool { return slices.Equal(acl, readableBy(q.user)) }
			if got := each.Check(etcd, sdk.KeyRead{Span: q.span, Revision: q.revision}, permits); got != q.want {
				t.Errorf("%s: %+v: got %+v", name, q, got)
			}
		}
	}
}

func TestEachLifeOfAKeyKeepsItsACL(t *testing.T) {
	var table Table
	key, refused := sdk.KeySpan{Start: "/team/k"}, Verdict{Refused: true}
	for i, user := range []string{"ann", "bob", "bob"} {
		table.Add(etcd, Deletion{"/etcd/team/k", int64(10 * (i + 1)), readableBy(user)})
	}
	table.Add(etcd, Deletion{"/etcd/folder", 40, readableBy("ann")})
	ask(t, &table,
		question{"bob", key, 9, refused}, question{"bob", key, 10, Verdict{}},
		question{"ann", key, 29, refused}, question{"ann", key, 30, Verdict{}},
		question{"bob", sdk.KeyPrefix("/team/"), 9, refused}, question{"bob", sdk.KeyPrefix("/other/"), 1, Verdict{}},
		question{"bob", sdk.KeyPrefix("/folder/"), 39, refused},
	)
	table.Drop("/etcd")
	ask(t, &table, question{"bob", key, 9, Verdict{}})
}

func TestACountDependsOnlyOnTheNodesAboveItsKeys(t *testing.T) {
	var table Table
	table.open(etcd).merge(Deletion{"/etcd/old/secret", 5, readableBy("ann")})
	table.Add(etcd, Deletion{"/etcd/team/k", 10, readableBy("ann")})
	table.Add(etcd, Deletion{"/etcd/folder/bob", 20, readableBy("bob")})
	table.Add(etcd, Deletion{"/etcd/folder", 20, readableBy("ann")})
	permitsBob := func(acl []sdk.ACL, _ string) bool { return slices.Equal(acl, readableBy("bob")) }
	for span, want := range map[sdk.KeySpan]Verdict{
		sdk.KeyPrefix("/team/"):             {},
		sdk.KeyPrefix("/old/"):              {},
		sdk.KeyPrefix("/folder/bob/x"):      {},
		sdk.KeyPrefix("/old/secret/"):       {UnknownUntil: 5},
		sdk.KeyPrefix("/folder/"):           {Refused: true},
		{Start: "/a", End: "/folder/name/"}: {Refused: true}, // counts would tell the names in the folder
		{Start: "/team/k"}:                  {Refused: true},
	} {
		if got := table.Check(etcd, sdk.KeyRead{Span: span, Revision: 1, CountOnly: true}, permitsBob); got != want {
			t.Errorf("%+v: got %+v, want %+v", span, got, want)
		}
	}
}

func TestAFullTableStillDoubtsTheReadersThatAnACLRefused(t *testing.T) {
	var table Table
	table.Add(etcd, Deletion{"/etcd/team/a", 2, readableBy("ann")})
	table.Add(etcd, Deletion{"/etcd/team/b", 3, readableBy("ann")})
	for revision := range int64(MaxBytes / recordBytes) {
		table.Add(etcd, Deletion{fmt.Sprint("/etcd/busy/", revision), 4 + revision, readableBy("bob")})
	}
	if table.bytes() > MaxBytes || len(table.logs[0].newest) != len(table.logs[0].records) {
		t.Errorf("%d paths take %d bytes", len(table.logs[0].newest), table.bytes())
	}
	key, doubt := sdk.KeySpan{Start: "/team/a"}, Verdict{UnknownUntil: 3}
	ask(t, &table,
		question{"bob", key, 1, doubt}, question{"bob", sdk.KeyPrefix(""), 1, doubt}, question{"bob", key, 3, Verdict{}},
		question{"ann", key, 1, Verdict{}}, question{"eve", sdk.KeyPrefix("/public/"), 1, Verdict{}},
	)
}

func TestTooManyMergedACLsBecomeUnknown(t *testing.T) {
	var table Table
	for revision := range int64(3 * maxMerged) {
		table.open(etcd).merge(Deletion{"/etcd/k", revision + 1, readableBy(fmt.Sprint(revision))})
	}
	if count := len(table.logs[0].merged); count != maxMerged+1 {
		t.Errorf("%d merged records", count)
	}
	last := fmt.Sprint(3*maxMerged - 1)
	ask(t, &table, question{last, sdk.KeySpan{Start: "/k"}, 3*maxMerged - 1, Verdict{UnknownUntil: 3 * maxMerged}})
}
