package disk

import (
	"encoding/binary"
	"errors"
	"hash/crc64"
	"math"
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
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(make([]byte, 0, 32), p.term), p.index)
}

// decodePosition returns the zero position for a value that is too short.
func decodePosition(value []byte) position {
	if len(value) < 16 {
		return position{}
	}
	return position{binary.LittleEndian.Uint64(value), binary.LittleEndian.Uint64(value[8:])}
}

// logEnd says that a log file has an entry. That stays true while the file exists: raft-wal only appends to a file.
type logEnd struct {
	position
	file uint64 // see fileNumber; 0: nothing is known
	boot uint64 // thisBoot of the process that wrote the note, or afterStop
}

// afterStop marks a note that a store has written and synced when it was closed.
const afterStop = math.MaxUint64

// thisBoot returns a number that changes when the machine starts; 0 if the system has none.
var thisBoot = sync.OnceValue(func() uint64 {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return crc64.Checksum(id, crc64Table)
})

// isExact reports whether no power cut can have left the note behind.
func (e logEnd) isExact() bool { return e.boot == afterStop || e.boot != 0 && e.boot == thisBoot() }

func (e logEnd) encode() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(e.position.encode(), e.file), e.boot)
}

// decodeEnd returns the zero value if value has another length than encode gives it.
func decodeEnd(value []byte) logEnd {
	if len(value) != 32 {
		return logEnd{}
	}
	return logEnd{decodePosition(value), binary.LittleEndian.Uint64(value[16:]), binary.LittleEndian.Uint64(value[24:])}
}

// readEnd reads the note in the folder of the log. The error is ErrDamaged if the note is damaged or missing.
func readEnd(dir string) (logEnd, error) {
	name := filepath.Join(dir, endName)
	record, err := os.ReadFile(name)
	value := decodeRecord(record)
	switch {
	case err != nil && !isLost(err):
		return logEnd{}, err
	case value == nil:
		return logEnd{}, damagef("%s is damaged or missing", name)
	}
	return decodeEnd(value), nil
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
	n.end = logEnd{end.position, end.file, thisBoot()}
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
	return errors.Join(n.write(), file.Sync()) // a power cut must not bring back the note of the last stop
}

func (n *endNote) get() logEnd {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.end
}

func (n *endNote) set(end logEnd) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.end = logEnd{end.position, end.file, thisBoot()}
	return n.write()
}

// write writes the note. The caller holds mu.
func (n *endNote) write() error {
	_, err := n.file.WriteAt(encodeRecord(n.end.encode()), 0)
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
	if n.file == nil {
		return nil
	}
	n.end.boot = afterStop
	err := errors.Join(n.write(), n.file.Sync(), n.file.Close())
	n.file = nil
	return err
}
