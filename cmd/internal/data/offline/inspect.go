package offline

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/txn"
)

// Report is what a data folder or a saved file holds.
type Report struct {
	Head
	State *State `json:"state,omitempty"` // nil: there is no snapshot, and the log has everything
	Log   Log    `json:"log"`

	Retired bool `json:"retired,omitempty"` // the data directory belongs to a cluster that a rescue has replaced

	spare error // what is damaged and not needed
}

// Whole is an error when something is damaged that nothing depends on, such as a snapshot before which there is another.
func (r Report) Whole() error { return r.spare }

// State is what a snapshot holds.
type State struct {
	Zxid     int64     `json:"zxid"`
	Time     time.Time `json:"time"` // of the last entry in it
	Nodes    int64     `json:"nodes"`
	Sessions int       `json:"sessions"`
	Bytes    int64     `json:"bytes"` // before compression

	Accounts int `json:"accounts,omitempty"` // with etcd's users, as Roles has their roles
	Roles    int `json:"roles,omitempty"`
	Tokens   int `json:"tokens,omitempty"`
	Spaces   int `json:"spaces,omitempty"`
}

// Log is what a log, or the part of it behind the snapshot in a saved file, holds.
type Log struct {
	Entries  int       `json:"entries"`
	Records  int       `json:"records"`
	First    uint64    `json:"first"`
	Last     uint64    `json:"last"`
	LastTerm uint64    `json:"last_term"`
	LastTime time.Time `json:"last_time,omitzero"`
	Bytes    int64     `json:"bytes"`
}

// Inspect reads all of a data folder or a saved file, and finds all damage in it: every snapshot of a folder, every batch of
// its log and every saved file has a checksum, and every record must be readable. Damage in parts that are not needed is an
// error of [Report.Whole].
func (s Source) Inspect() (report Report, err error) {
	path := s.Name
	p, err := s.open()
	if err != nil {
		return report, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	report.Head = p.about()
	if report.State, err = inspectState(p); err != nil {
		return report, fmt.Errorf("%s: snapshot at entry %d: %w", path, report.Index, err)
	}
	entries := p.entries()
	f, isFolder := p.(*folder)
	if isFolder {
		entries = f.joined(f.Entries(0))
		retired, err := f.Retired()
		if err != nil {
			return report, fmt.Errorf("%s: %w", path, err)
		}
		report.Retired = retired.Has(f.Cluster)
	}
	if err := report.Log.count(entries); err != nil {
		return report, fmt.Errorf("%s: %w", path, err)
	}
	if !isFolder && report.Log.Entries > 0 && report.Log.First > report.Index+1 {
		return report, fmt.Errorf("%s: entries are missing: the log begins with entry %d, and the snapshot ends with %d", path, report.Log.First, report.Index)
	}
	if isFolder && f.whole() != nil {
		report.spare = fmt.Errorf("%s: %w", path, f.whole())
	}
	if isFolder && report.spare == nil && report.State != nil {
		if err := core.VerifyChangeLog(path, s.Keys.DataRing().Cipher(), report.State.Zxid); errors.Is(err, disk.ErrDamaged) {
			report.spare = fmt.Errorf("%s: %v: no node is lost, and a server drops the earlier changes that it cannot read", path, err)
		} else if err != nil {
			return report, err
		}
	}
	return report, nil
}

// Inspect calls [Source.Inspect] for a folder or a file.
func Inspect(path string) (Report, error) { return Source{Name: path}.Inspect() }

// inspectState reads the state as far as it is counted here, and the rest for its checksums.
func inspectState(p point) (*State, error) {
	content, err := p.snapshot()
	if content == nil || err != nil {
		return nil, err
	}
	defer content.Close()
	counted := &counter{r: content}
	r := bufio.NewReaderSize(counted, 64<<10)
	c, err := core.CountSnapshot(r)
	if err != nil {
		return nil, err
	}
	s := &State{
		Zxid: c.Zxid, Time: c.Time.UTC(), Nodes: c.Nodes, Sessions: c.Sessions,
		Accounts: c.Accounts.Accounts + c.Accounts.KeyAccounts, Roles: c.Accounts.Roles, Tokens: c.Accounts.Tokens, Spaces: c.Accounts.Spaces,
	}
	_, err = io.Copy(io.Discard, r)
	s.Bytes = counted.n
	return s, err
}

// counter counts what is read through it.
type counter struct {
	r io.Reader
	n int64
}

// Read implements io.Reader.
func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}

func (l *Log) count(entries iter.Seq2[disk.Stored, error]) error {
	for s, err := range entries {
		if err != nil {
			return err
		}
		if l.Entries > 0 && s.Index != l.Last+1 {
			return fmt.Errorf("entries are missing: entry %d follows entry %d", s.Index, l.Last)
		}
		records, err := check(s)
		if err != nil {
			return err
		}
		if l.Entries == 0 {
			l.First = s.Index
		}
		l.Entries, l.Records, l.Bytes = l.Entries+1, l.Records+records, l.Bytes+int64(len(s.Data))
		l.Last, l.LastTerm, l.LastTime = s.Index, s.Term, s.At.UTC()
	}
	return nil
}

// check reads what is in an entry.
func check(s disk.Stored) (records int, err error) {
	if s.Kind == disk.KindMembers {
		_, err := s.Members()
		return 0, err
	}
	e, err := s.Entry()
	for i, r := range e.Records {
		t, err := txn.Decode(r)
		if err != nil {
			return 0, fmt.Errorf("entry %d, record %d: %w", s.Index, i, err)
		}
		if t.Kind != txn.Clock {
			records++
		}
	}
	return records, err
}

// Print writes a report for people.
func (r Report) Print(w io.Writer) error {
	state := "none: the log has everything"
	if s := r.State; s != nil {
		state = fmt.Sprintf("entry %d of term %d, zxid %#x, %s, %d nodes, %d sessions, %d bytes",
			r.Index, r.Term, s.Zxid, s.Time.Format(time.RFC3339), s.Nodes, s.Sessions, s.Bytes)
		if s.Accounts+s.Roles+s.Tokens+s.Spaces > 0 {
			state += fmt.Sprintf(", %d accounts, %d roles, %d tokens, %d spaces", s.Accounts, s.Roles, s.Tokens, s.Spaces)
		}
	}
	log := "none"
	if l := r.Log; l.Entries > 0 {
		log = fmt.Sprintf("entries %d to %d of term %d, %s, %d records, %d bytes",
			l.First, l.Last, l.LastTerm, l.LastTime.Format(time.RFC3339), l.Records, l.Bytes)
	}
	_, err := fmt.Fprintf(w, "cluster   %s\nnode      %s\nsnapshot  %s\nlog       %s\n", r.Cluster, r.Node, state, log)
	if r.Retired && err == nil {
		_, err = fmt.Fprintln(w, "retired   by a rescue: the directory may have the only copy of later writes")
	}
	if r.OnlyKeys != "" && err == nil {
		_, err = fmt.Fprintf(w, "content   %s\n", DescribeKeys(r.OnlyKeys))
	}
	if r.Encrypted != "" && err == nil {
		_, err = fmt.Fprintf(w, "encrypted for %s\n", r.Encrypted)
	}
	if r.Release != "" && err == nil {
		_, err = fmt.Fprintf(w, "saved     %s by grove %s\n", r.Saved.Format(time.RFC3339), r.Release)
	}
	return err
}

// Summary is a report in a few words.
func (r Report) Summary() string {
	var parts []string
	if s := r.State; s != nil {
		parts = append(parts, fmt.Sprintf("a snapshot of %d nodes at entry %d, %d bytes", s.Nodes, r.Index, s.Bytes))
	}
	if l := r.Log; l.Entries > 0 {
		parts = append(parts, fmt.Sprintf("log entries %d to %d, %d records, %d bytes", l.First, l.Last, l.Records, l.Bytes))
	}
	return cmp.Or(strings.Join(parts, "; "), "no data")
}
