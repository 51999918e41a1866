package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// recorder writes down what a machine reports.
type recorder struct{ lines []string }

func (r *recorder) add(format string, args ...any) {
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

func (r *recorder) Opened(_ *txn.Txn, id int64, registration *sessiontable.Registration) {
	r.add("opened %d %v", id, registration != nil)
}
func (r *recorder) Changed(e *tree.Effect) { r.add("changed %s", e.Path) }
func (r *recorder) Written(t *txn.Txn, reply sdk.Message) {
	r.add("written %d, code %d", t.Seq, reply.Code)
}
func (r *recorder) Awaits(*txn.Txn) bool          { return true }
func (r *recorder) Skipped(t *txn.Txn)            { r.add("skipped %d", t.Seq) }
func (r *recorder) Ending(id int64, expired bool) { r.add("ending %d %v", id, expired) }

func (r *recorder) Notify(n Notice) error {
	if n.Kind == SessionExpired {
		r.add("expired %d", n.Record.Session)
	}
	return nil
}

// apply applies one entry with the records, at a time.
func apply(t *testing.T, m *Machine, time int64, records ...txn.Txn) {
	t.Helper()
	entry := batch.Entry{Term: 1, Time: time}
	for i := range records {
		entry.Records = append(entry.Records, txn.Append(nil, &records[i]))
	}
	decoded, err := new(Decoder).Decode([]batch.Entry{entry})
	if err == nil {
		err = m.Apply(&entry, decoded)
	}
	if err != nil {
		t.Fatal(err)
	}
}

var open = txn.Txn{Kind: txn.Open, Timeout: 4000, Password: make([]byte, sdk.PasswordLen)}

// create returns the write of session 1 with a sequence number that creates an ephemeral node.
func create(seq uint64, path string) txn.Txn {
	return txn.Txn{Kind: txn.Write, Session: 1, Seq: seq, Op: sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}}
}

// A client gets the events of a write before its reply. A write behind a missing one is not applied. A session ends before
// its ephemeral nodes do, and its connection after them.
func TestOrderOfReports(t *testing.T) {
	m, r := New(feed.Default()), new(recorder)
	m.Observe(r, r)
	apply(t, m, 1000, open, create(0, "/a"), create(2, "/early"), create(1, "/a"), txn.Txn{Kind: txn.Expire, Session: 1}, create(2, "/late"))
	want := []string{
		"opened 1 true", "changed /a", "written 0, code 0", "skipped 2", fmt.Sprintf("written 1, code %d", sdk.CodeNodeExists),
		"ending 1 true", "changed /a", "expired 1",
	}
	if !slices.Equal(r.lines, want) {
		t.Errorf("reported %q\nwant     %q", r.lines, want)
	}
}

func snapshotOf(t *testing.T, m *Machine) []byte {
	t.Helper()
	image, err := m.Capture()
	if err != nil {
		t.Fatal(err)
	}
	defer image.Release()
	var out bytes.Buffer
	if _, err := image.Encode(&out, NoLock{}); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// A machine that is restored from a snapshot after every entry ends with the same bytes as one that applies them all.
func TestSnapshotHasTheWholeState(t *testing.T) {
	clock := func(steady int64) txn.Txn { return txn.Txn{Kind: txn.Clock, Steady: steady} }
	straight, restored := New(feed.Default()), New(feed.Default())
	for i, records := range [][]txn.Txn{
		{open}, {create(0, "/a")}, {{Kind: txn.Raise, Level: feature.Newest}}, {open, clock(9000)},
		{{Kind: txn.Hold, Timeout: 500}, clock(9100)}, {{Kind: txn.Announce, Origin: "n1", Clients: "h1:2181"}, clock(9200)},
		{create(1, "/b"), clock(9300)}, {{Kind: txn.Hold}, clock(9400)}, {{Kind: txn.Expire, Session: 1}, clock(9500)},
	} {
		for _, m := range []*Machine{straight, restored} {
			m.ApplyMembers([]sdk.Member{{ID: "n1", Addr: "h1:1"}})
			apply(t, m, int64(1000+i*i*1000), records...)
		}
		want := snapshotOf(t, straight)
		if !bytes.Equal(snapshotOf(t, restored), want) {
			t.Fatalf("the snapshots differ after entry %d", i)
		}
		state, err := ReadSnapshot(bytes.NewReader(want), feed.Default(), allocate)
		if err != nil {
			t.Fatal(err)
		}
		restored = New(feed.Default())
		restored.Replace(state)
	}
}

// A quota limits names from the record that raises the level to 4, and also on a machine that starts from a snapshot.
func TestQuotaCountsNamesFromLevel4(t *testing.T) {
	m, seq := New(feed.Default()), uint64(0)
	creates := func(path, data string) bool {
		record := create(seq, path)
		record.Op.Mode, record.Op.Data = sdk.ModePersistent, []byte(data)
		seq++
		apply(t, m, 1000, record)
		_, exists := m.Tree.Stat(path)
		return exists
	}
	apply(t, m, 1000, open, txn.Txn{Kind: txn.Raise, Level: 3})
	creates("/team", "")
	creates("/zookeeper/quota/team", "")
	creates("/zookeeper/quota/team/zookeeper_limits", "byteHardLimit=10")
	long := "/team/" + string(bytes.Repeat([]byte("n"), 30_000))
	if !creates(long+"a", "") {
		t.Error("level 3 refuses a long name")
	}
	apply(t, m, 1000, txn.Txn{Kind: txn.Raise, Level: 4})
	if creates(long+"b", "") {
		t.Error("level 4 accepts a long name")
	}
	var saved bytes.Buffer
	err := m.Tree.Save(&saved)
	state := m.State
	if err == nil {
		state.Tree, err = tree.Load(&saved)
	}
	if err != nil {
		t.Fatal(err)
	}
	if m.Replace(&state); creates(long+"c", "") || !creates("/team/short", "") {
		t.Error("the loaded tree has another quota")
	}
}
