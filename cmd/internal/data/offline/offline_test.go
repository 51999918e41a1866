package offline

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// made is a point of the test's own.
type made struct {
	head  Head
	state string
	log   []disk.Stored
}

func (m made) about() Head { return m.head }

func (m made) snapshot() (io.ReadCloser, error) {
	if m.state == "" {
		return nil, nil
	}
	return io.NopCloser(strings.NewReader(m.state)), nil
}

func (m made) entries() iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		for _, s := range m.log {
			if !yield(s, nil) {
				return
			}
		}
	}
}

func (made) Close() error { return nil }

func saved(t testing.TB, m made) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := write(&out, m, backupkey.Keys{}); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// A saved file gives back what was saved, whether there was a state, and how ever large it was.
func TestSavedFile(t *testing.T) {
	at := time.Unix(1, 2)
	log := []disk.Stored{{Index: 8, Term: 3, Kind: disk.KindNoop}, {Index: 9, Term: 3, At: at, Data: []byte("data")}}
	for _, state := range []string{"", "state", strings.Repeat("long ", 1e6)} {
		m := made{head: Head{Cluster: "c", Node: "n1", Saved: at.UTC(), Term: 3}, state: state, log: log}
		if state != "" {
			m.head.Index = 7
		}
		data := saved(t, m)
		p, err := readFile(bytes.NewReader(data), int64(len(data)), backupkey.Keys{})
		if err != nil || p.about() != m.head {
			t.Fatalf("%+v, %v", p.about(), err)
		}
		if r, err := p.snapshot(); err != nil || (r == nil) != (state == "") {
			t.Fatalf("snapshot: %v, %v", r, err)
		} else if r != nil {
			if got, err := io.ReadAll(r); string(got) != state || err != nil {
				t.Errorf("%d bytes of state, want %d, %v", len(got), len(state), err)
			}
		}
		i := 0
		for s, err := range p.entries() {
			if want := log[i]; err != nil || s.Index != want.Index || s.Term != want.Term || s.Kind != want.Kind || !s.At.Equal(want.At) || !bytes.Equal(s.Data, want.Data) {
				t.Errorf("entry %+v, %v, want %+v", s, err, want)
			}
			i++
		}
		if i != len(log) {
			t.Errorf("%d entries, want %d", i, len(log))
		}
		p.z.Close()
	}
}

// TestTallied: the entries are counted while they are written.
func TestTallied(t *testing.T) {
	log := []disk.Stored{{Index: 8, Term: 3, Kind: disk.KindNoop}, {Index: 9, Term: 3}}
	p := &tallied{point: made{log: log}}
	if err := write(io.Discard, p, backupkey.Keys{}); err != nil || p.count != 2 || p.last != 9 {
		t.Errorf("%d entries up to %d, %v", p.count, p.last, err)
	}
}

// A report in a few words has what there is.
func TestSummary(t *testing.T) {
	state, log := &State{Nodes: 5, Bytes: 700}, Log{Entries: 3, First: 8, Last: 10, Records: 4, Bytes: 90}
	for want, r := range map[string]Report{
		"no data": {},
		"a snapshot of 5 nodes at entry 7, 700 bytes; log entries 8 to 10, 4 records, 90 bytes": {Head: Head{Index: 7}, State: state, Log: log},
		"log entries 8 to 10, 4 records, 90 bytes":                                              {Log: log},
	} {
		if got := r.Summary(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A saved file with any byte changed, or cut off anywhere, is refused.
func TestSavedFileDamaged(t *testing.T) {
	data := saved(t, made{head: Head{Cluster: "c"}, log: []disk.Stored{{Index: 1, Term: 1, Kind: disk.KindNoop}}})
	for i := range data {
		bad := bytes.Clone(data)
		bad[i] ^= 0x20
		for what, bad := range map[string][]byte{"changed": bad, "cut off": data[:i]} {
			if _, err := readFile(bytes.NewReader(bad), int64(len(bad)), backupkey.Keys{}); !errors.Is(err, errFile) {
				t.Errorf("%s at byte %d: %v", what, i, err)
			}
		}
	}
}

// TestHeld: a folder that a server uses is refused, and so is one that is no data folder.
func TestHeld(t *testing.T) {
	dir := t.TempDir()
	if _, err := Inspect(dir); err == nil || !strings.Contains(err.Error(), "not the data directory") {
		t.Errorf("an empty folder: %v", err)
	}
	lock, err := hold(dir, os.O_CREATE)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	_, err = Target{Name: filepath.Join(t.TempDir(), "f")}.SaveFolder(dir)
	for what, err := range map[string]error{"save": err, "dump": Source{Name: dir}.Dump(io.Discard, io.Discard, 0, 0, false)} {
		if err == nil || !strings.Contains(err.Error(), "held by a server") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// TestDamagedSnapshots: the error names the damaged snapshots, and says whether data is missing.
func TestDamagedSnapshots(t *testing.T) {
	bad := []error{errors.New("snapshot 2-9-1: broken"), errors.New("snapshot 2-7-1: torn")}
	for _, test := range []struct {
		whole  uint64 // entry with which a whole snapshot ends; 0: none
		begins uint64 // entry with which the log begins
		spare  string // part of the error if nothing is missing
		gap    string // part of the error if entries are missing
	}{
		{5, 3, "snapshot 2-9-1: broken; snapshot 2-7-1: torn; snapshot 2-5-1 is whole", ""},
		{5, 6, "nothing is lost", ""},
		{5, 7, "", "snapshot 2-9-1: broken; snapshot 2-7-1: torn; the log begins with entry 7, and what is whole before it ends with 5. A node must not"},
		{0, 1, "torn; the log has everything: nothing is lost", ""},
		{0, 2, "", "ends with 0. A node must not"},
	} {
		f := &folder{damaged: bad, head: Head{Index: test.whole}}
		if test.whole > 0 {
			f.id = "2-5-1"
		}
		var gap error
		for _, err := range f.joined(made{log: []disk.Stored{{Index: test.begins}, {Index: test.begins + 1}}}.entries()) {
			gap = err
		}
		if (gap != nil) != (test.gap != "") || gap != nil && !strings.Contains(gap.Error(), test.gap) {
			t.Errorf("%+v: %v", test, gap)
		}
		if spare := f.whole(); !strings.Contains(spare.Error(), test.spare) {
			t.Errorf("%+v: %v", test, spare)
		}
	}
	if err := new(folder).whole(); err != nil {
		t.Error(err)
	}
}

// A record is told in words, without data and secrets.
func TestWords(t *testing.T) {
	for want, record := range map[string]txn.Txn{
		`open a session, time-out 5 ms (from n1)`: {Kind: txn.Open, Origin: "n1", Timeout: 5, Password: []byte("secret")},
		`expire session 0x10, epoch 2`:            {Kind: txn.Expire, Session: 16, Epoch: 2},
		`sweep "/c"`:                              {Kind: txn.Sweep, Op: sdk.Op{Path: "/c"}},
		`announce n1 for clients at h:1`:          {Kind: txn.Announce, Origin: "n1", Clients: "h:1"},
		`write of session 0x1, epoch 0, number 4: multi [delete "/a"; setData "/b" 6 bytes]`: {Kind: txn.Write, Session: 1, Seq: 4, Op: sdk.Op{
			Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpDelete, Path: "/a"}, {Kind: sdk.OpSetData, Path: "/b", Data: []byte("hidden")}},
		}},
	} {
		if got := words(txn.Append(nil, &record)); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := words([]byte{9}); !strings.Contains(got, "cannot be read") {
		t.Errorf("garbage is %q", got)
	}
}

// FuzzFrames: reading ends for every sequence of frames with a correct checksum, and returns no more than the file has.
func FuzzFrames(f *testing.F) {
	var good bytes.Buffer
	_ = writeFrames(&good, made{head: Head{Cluster: "c", Index: 1}, state: "state", log: []disk.Stored{{Index: 2, Term: 1}}})
	f.Add(good.Bytes())
	f.Add([]byte{frameHead, 0, 0, 0, 2, '{', '}', frameState, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, frames []byte) {
		data := binary.BigEndian.AppendUint32([]byte(fileMagic), clearVersion)
		z, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
		data = z.EncodeAll(frames, data)
		sum := sha256.Sum256(data)
		data = append(data, sum[:]...)
		p, err := readFile(bytes.NewReader(data), int64(len(data)), backupkey.Keys{})
		if err != nil {
			return
		}
		defer p.z.Close()
		if r, _ := p.snapshot(); r != nil {
			if n, _ := io.Copy(io.Discard, r); n > int64(len(frames)) {
				t.Errorf("a state of %d bytes in %d", n, len(frames))
			}
		}
		count := 0
		for range p.entries() {
			count++
		}
		if count > len(frames) {
			t.Errorf("%d entries in %d bytes", count, len(frames))
		}
	})
}

func FuzzDecodeEntry(f *testing.F) {
	f.Add(disk.Stored{Index: 1, Term: 2, Kind: disk.KindMembers, At: time.Unix(3, 4), Data: []byte("data")}.Append(nil))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := disk.DecodeStored(data)
		if err != nil {
			return
		}
		if again := s.Append(nil); !bytes.Equal(again, data) {
			t.Errorf("%x became %x", data, again)
		}
		_, _ = s.Members()
		_, _ = s.Entry()
	})
}

// A large file is compressed in sections, so that the place of damage is known.
func TestDiagnose(t *testing.T) {
	noise := make([]byte, 20<<20)
	rand.NewChaCha8([32]byte{}).Read(noise)
	data := saved(t, made{head: Head{Index: 1, Term: 1}, state: string(noise)})
	name := filepath.Join(t.TempDir(), "f")
	diagnose := func(data []byte) string {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := CheckFile(storage.Store{}, name); !IsDamage(err) {
			t.Errorf("%v is no damage", err)
		}
		return Source{Name: name}.Diagnose()
	}
	at := 10 << 20
	bad := bytes.Clone(data)
	bad[at] ^= 1
	var from, size int
	if _, err := fmt.Sscanf(diagnose(bad), "the damage is before byte %d of %d", &from, &size); err != nil || from < at || from > at+sectionSize+1<<20 {
		t.Errorf("byte %d is damaged, and said to be before %d, %v", at, from, err)
	}
	bad = bytes.Clone(data)
	bad[len(bad)-1] ^= 1
	if got := diagnose(bad); got != "the damage is in the last 32 bytes" {
		t.Error(got)
	}
	if got := diagnose(data[:at]); got != fmt.Sprintf("the file ends too early, at byte %d", at) {
		t.Error(got)
	}
}

// A file that is left behind by a process that was killed goes when the same file is written again.
func TestAbandonedFiles(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "f")
	old, fresh, other := name+".1"+partial, name+".2"+partial, filepath.Join(dir, "g.1"+partial)
	for _, left := range []string{old, fresh, other} {
		if err := os.WriteFile(left, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, left := range []string{old, other} {
		if err := os.Chtimes(left, time.Time{}, time.Now().Add(-2*abandoned)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := (Target{Name: name}).SaveState(Head{Index: 1}, strings.NewReader("state")); err != nil {
		t.Fatal(err)
	}
	found, err := filepath.Glob(filepath.Join(dir, "*"))
	if want := []string{name, fresh, other}; err != nil || !slices.Equal(found, want) {
		t.Errorf("there is %v, want %v", found, want)
	}
}

// A restore that fails leaves the root of a new volume as it was.
func TestFailedRestoreKeepsLostAndFound(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Create(dir, "n1", nil, disk.Backup{Entries: made{}.entries()}, nil); err == nil || !strings.Contains(err.Error(), "the backup is empty") {
		t.Errorf("an empty backup: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || !IsLostAndFound(left[0]) {
		t.Errorf("the folder has %v, %v", left, err)
	}
}
