package disk

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"sync"
)

// endName is the file that says how far the log was durable. A damaged last write and one that a crash cut off look the
// same, but only the first can have been acknowledged. The note tells them apart ("Protocol-Aware Recovery for
// Consensus-Based Storage", FAST 2018, calls it a persist record).
//
// The store writes the note after each append is durable and before raft acknowledges it, and does not sync it. So the note
// is never ahead of the log. It is exact after the end of the process, and can be behind after a power cut.
const endName = "wal-end"

// position is the place of an entry in the log.
type position struct{ term, index uint64 }

// before reports whether a log that ends at p is less up to date than one that ends at other, by raft's rule.
func (p position) before(other position) bool {
	return p.term < other.term || p.term == other.term && p.index < other.index
}

func later(a, b position) position {
	if a.before(b) {
		return b
	}
	return a
}

func (p position) encode() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(make([]byte, 0, 24), p.term), p.index)
}

// decodePosition returns the zero position for a value that is too short.
func decodePosition(value []byte) position {
	if len(value) < 16 {
		return position{}
	}
	return position{binary.LittleEndian.Uint64(value), binary.LittleEndian.Uint64(value[8:])}
}

// logEnd says that a log file has an entry. That stays true while the file exists, also if an earlier release runs
// meanwhile: raft-wal only appends to a file.
type logEnd struct {
	position
	file uint64 // see fileNumber; 0: nothing is known
}

// readEnd reads the note in the folder of the log. The error is ErrDamaged if the note cannot be used.
func readEnd(dir string) (logEnd, error) {
	name := filepath.Join(dir, endName)
	record, err := os.ReadFile(name)
	value := decodeRecord(record)
	switch {
	case errors.Is(err, os.ErrNotExist), err == nil && len(trimZeros(record)) == 0: // a power cut can take a new note
		return logEnd{}, nil
	case err != nil && !isLost(err):
		return logEnd{}, err
	case len(value) != 24:
		return logEnd{}, damagef("%s is damaged: its checksum is wrong", name)
	}
	return logEnd{decodePosition(value), binary.LittleEndian.Uint64(value[16:])}, nil
}

// endNote writes the note.
type endNote struct {
	dir string

	mu   sync.Mutex // guards the two below
	file *os.File   // nil before open and after close
	end  logEnd
}

// open opens the file, and writes a note.
func (n *endNote) open(end logEnd) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.end = end
	return n.reopen()
}

// reopen opens the file again, which may have been deleted, and writes the note. The caller holds mu.
func (n *endNote) reopen() error {
	file, err := os.OpenFile(filepath.Join(n.dir, endName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if n.file != nil {
		_ = n.file.Close() // the note is written again
	}
	n.file = file
	return n.write()
}

func (n *endNote) get() logEnd {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.end
}

func (n *endNote) set(end logEnd) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.end = end
	return n.write()
}

// write writes the note. The caller holds mu.
func (n *endNote) write() error {
	_, err := n.file.WriteAt(encodeRecord(binary.LittleEndian.AppendUint64(n.end.encode(), n.end.file)), 0)
	return err
}

// scrub writes the note again if the file has another one, and returns that damage.
func (n *endNote) scrub() (damage, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	end, err := readEnd(n.dir)
	if err == nil && end == n.end || err != nil && !errors.Is(err, ErrDamaged) {
		return nil, err
	}
	return damagef("%s is damaged or missing", filepath.Join(n.dir, endName)), n.reopen()
}

func (n *endNote) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	file := n.file
	if n.file = nil; file == nil {
		return nil
	}
	return errors.Join(file.Sync(), file.Close())
}
