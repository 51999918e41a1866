package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// byAnn returns a write of session 1, whose client has logged in as ann.
func byAnn(seq uint64, op sdk.Op) txn.Txn {
	who := []sdk.Identity{{Scheme: "ip", ID: "10.0.0.7"}, {Scheme: sdk.SchemeDigest, ID: "ann:hash"}}
	return txn.Txn{Kind: txn.Write, Session: 1, Seq: seq, Identities: who, Op: op}
}

func set(path string, data []byte) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: data, Version: sdk.AnyVersion}
}

func transactions(t *testing.T, m *Machine) []sdk.Transaction {
	t.Helper()
	list := make([]sdk.Transaction, 100)
	n, err := m.Feed.After(0, list)
	if err != nil {
		t.Fatal(err)
	}
	return list[:n]
}

// detailsOf returns a line for each change in the feed.
func detailsOf(t *testing.T, m *Machine) (lines []string) {
	t.Helper()
	for _, txn := range transactions(t, m) {
		for _, c := range txn.Changes {
			was := "?"
			if c.Previous != nil && c.Previous.Data == nil {
				was = "null"
			} else if c.Previous != nil {
				was = fmt.Sprintf("%q", c.Previous.Data)
			}
			lines = append(lines, fmt.Sprint(c.Kind, " was ", was, " by ", txn.Writer))
		}
	}
	return lines
}

// One member applies all entries, one starts from a snapshot in the middle, and one keeps no details. The second knows
// the same as the first about later changes, and nothing about earlier ones. All write the same snapshot.
func TestDetailsAreRightOrUnknown(t *testing.T) {
	limits := feed.Limits{Details: true}
	straight, restarted, plain := New(limits), New(limits), New(feed.Limits{})
	for _, m := range []*Machine{straight, plain} {
		apply(t, m, 1000, open, byAnn(0, create(0, "/a").Op), byAnn(1, set("/a", []byte("one"))))
	}
	state, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, straight)), limits, allocate)
	if err != nil {
		t.Fatal(err)
	}
	restarted.Replace(state)
	for _, m := range []*Machine{straight, restarted, plain} {
		apply(t, m, 2000,
			byAnn(2, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/a", []byte("undone")), set("/missing", nil)}}),
			byAnn(3, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/a", []byte{}), set("/a", []byte("two"))}}),
			byAnn(4, sdk.Op{Kind: sdk.OpSetACL, Path: "/a", ACL: sdk.OpenACL(), Version: sdk.AnyVersion}),
			txn.Txn{Kind: txn.Expire, Session: 1})
	}
	const ann = " by &{[digest:ann] 10.0.0.7}"
	want := []string{
		"created was ?" + ann, "changed was null" + ann,
		`changed was "one"` + ann, `changed was ""` + ann, "acl was ?" + ann, `deleted was "two" by &{[] }`,
	}
	if got := detailsOf(t, straight); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	want[0], want[1] = "created was ? by <nil>", "changed was ? by <nil>"
	if got := detailsOf(t, restarted); !slices.Equal(got, want) {
		t.Errorf("after a snapshot: got %q\nwant %q", got, want)
	}
	if got := detailsOf(t, plain); got[2] != want[1] {
		t.Errorf("without details: got %q", got)
	}
	if !bytes.Equal(snapshotOf(t, straight), snapshotOf(t, plain)) {
		t.Error("details change the snapshot")
	}
}

// A session with 10 MB in ephemeral nodes expires. The transaction keeps the data of as many nodes as its limit allows.
func TestPreviousDataOfATransactionIsLimited(t *testing.T) {
	m := New(feed.Limits{Details: true})
	apply(t, m, 1000, open)
	for i := range uint64(10) {
		write := create(i, fmt.Sprint("/n", i))
		write.Op.Data = make([]byte, 1_000_000)
		apply(t, m, 1000, write)
	}
	apply(t, m, 1000, txn.Txn{Kind: txn.Expire, Session: 1})
	deleted := transactions(t, m)[10].Changes
	if unknown := slices.IndexFunc(deleted, func(c sdk.Change) bool { return c.Previous == nil }); len(deleted) != 10 || unknown != 8 {
		t.Errorf("%d of %d deleted nodes have their data", unknown, len(deleted))
	}
}
