package replica

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// testMachine is a Machine whose state is the list of all records. It remembers every call.
type testMachine struct {
	mu       sync.Mutex // guards all below
	records  []string
	entries  []Entry  // without their records
	calls    []string // of Lead, Follow and Lost, in order
	members  []string // the index of the entry before, and the member list, for each call of Members
	reports  []string
	restored int // how often a snapshot was restored

	halt              error       // returned by Apply for a record "check"; nil: none
	onApply           func(Entry) // called for each entry; nil: nothing
	onCapture, onSave func()      // called when a snapshot is captured, and when it is written; nil: nothing
}

func (m *testMachine) Apply(batch []Entry) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range batch {
		if m.halt != nil && slices.ContainsFunc(e.Records, func(r []byte) bool { return string(r) == "check" }) {
			return m.halt
		}
		for _, r := range e.Records {
			m.records = append(m.records, string(r))
		}
		if m.onApply != nil {
			m.onApply(e)
		}
		e.Records = nil
		m.entries = append(m.entries, e)
	}
	return nil
}

func (m *testMachine) Members(members []cluster.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.members = append(m.members, fmt.Sprintf("%d: %s", m.entries[len(m.entries)-1].Index, idsOf(members)))
}

// idsOf lists the ids of members, those of observers with a star.
func idsOf(members []cluster.Member) string {
	var ids []string
	for _, m := range members {
		if m.Observer {
			m.ID += "*"
		}
		ids = append(ids, m.ID)
	}
	return strings.Join(ids, " ")
}

func (m *testMachine) Lead(uint64) { m.call("lead") }

func (m *testMachine) Follow(leader string, _ uint64) {
	if leader == "" {
		m.call("no leader")
	} else {
		m.call("follow " + leader)
	}
}

func (m *testMachine) Lost(error) { m.call("records may be lost") }

// losses returns how often Lost was called.
func (m *testMachine) losses() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Count(strings.Join(m.calls, "\n"), "records may be lost")
}

func (m *testMachine) call(c string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls = append(m.calls, c)
}

func (m *testMachine) Report(from string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reports = append(m.reports, from+": "+string(data))
}

func (m *testMachine) Snapshot() (Snapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.onCapture != nil {
		m.onCapture()
	}
	return testSnapshot{slices.Clone(m.records), m.onSave}, nil
}

func (m *testMachine) Restore(r io.Reader) error {
	var records []string
	for in := bufio.NewReader(r); ; {
		length, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.records, m.halt = records, nil
			m.restored++
			return nil
		}
		record := make([]byte, length)
		if _, err := io.ReadFull(in, record); err != nil {
			return err
		}
		records = append(records, string(record))
	}
}

func (m *testMachine) state() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.records)
}

// read gives what f reads of the machine while nothing changes it.
func read[T any](m *testMachine, f func() T) T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return f()
}

type testSnapshot struct {
	records []string
	onSave  func()
}

func (s testSnapshot) WriteTo(w io.Writer) (int64, error) {
	if s.onSave != nil {
		s.onSave()
	}
	var out []byte
	for _, r := range s.records {
		out = batch.AppendRecord(out, []byte(r))
	}
	n, err := w.Write(out)
	return int64(n), err
}

func (testSnapshot) Release() {}
