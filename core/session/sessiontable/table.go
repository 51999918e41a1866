// Package sessiontable holds the replicated table of sessions: their passwords, timeouts and write numbers. It is part of
// the state in core/state/fsm. Package session serves the connections.
package sessiontable

import (
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Registration holds what every server knows about a session.
type Registration struct {
	Password [sdk.PasswordLen]byte
	Timeout  int64  // milliseconds
	Epoch    uint32 // how often a client has resumed the session; writes of an earlier epoch are refused
	NextSeq  uint64 // Seq of the next write of this epoch, from 0
	Opened   int64  // by the clock of the leader, milliseconds since the Unix epoch; 0: not known
}

// Opens reports whether a password is the session's own. It takes constant time.
func (r *Registration) Opens(password []byte) bool {
	return subtle.ConstantTimeCompare(r.Password[:], password) == 1
}

// After returns the session's timeout.
func (r *Registration) After() time.Duration { return time.Duration(r.Timeout) * time.Millisecond }

// Table holds the sessions by id. Only Apply changes it.
type Table struct {
	sessions map[int64]*Registration
}

// NewTable makes an empty table.
func NewTable() *Table { return &Table{sessions: make(map[int64]*Registration)} }

// Open adds a session under an id that was never used before.
func (t *Table) Open(id int64, password []byte, timeout int64) *Registration {
	if t.sessions[id] != nil {
		panic(fmt.Sprintf("session %#x opened twice", id))
	}
	registered := &Registration{Timeout: timeout}
	copy(registered.Password[:], password)
	t.sessions[id] = registered
	return registered
}

// Resume begins a new epoch of the session, or returns nil when it is unknown or the password is not its own.
func (t *Table) Resume(id int64, password []byte, timeout int64) *Registration {
	registered := t.sessions[id]
	if registered == nil || !registered.Opens(password) {
		return nil
	}
	registered.Epoch++
	registered.NextSeq = 0
	registered.Timeout = timeout
	return registered
}

// Get returns the registration of a session, nil when there is none.
func (t *Table) Get(id int64) *Registration { return t.sessions[id] }

// Close forgets the session.
func (t *Table) Close(id int64) { delete(t.sessions, id) }

// Len returns the number of sessions.
func (t *Table) Len() int { return len(t.sessions) }

// IDs lists the sessions in ascending order.
func (t *Table) IDs() []int64 { return slices.Sorted(maps.Keys(t.sessions)) }

// Keys lists the sessions in any order, which is faster.
func (t *Table) Keys() []int64 {
	return slices.AppendSeq(make([]int64, 0, len(t.sessions)), maps.Keys(t.sessions))
}

// savedSize is the size of a saved session: id, password, timeout, epoch, next Seq; integers big-endian.
const savedSize = 8 + sdk.PasswordLen + 8 + 4 + 8

// Save writes the table: the number of sessions (8 bytes), then each of them in ascending order of ids.
func (t *Table) Save(w io.Writer) error {
	buf := binary.BigEndian.AppendUint64(nil, uint64(len(t.sessions)))
	for _, id := range t.IDs() {
		registered := t.sessions[id]
		buf = binary.BigEndian.AppendUint64(buf, uint64(id))
		buf = append(buf, registered.Password[:]...)
		buf = binary.BigEndian.AppendUint64(buf, uint64(registered.Timeout))
		buf = binary.BigEndian.AppendUint32(buf, registered.Epoch)
		buf = binary.BigEndian.AppendUint64(buf, registered.NextSeq)
	}
	_, err := w.Write(buf)
	return err
}

// LoadTable reads what Save wrote.
func LoadTable(r io.Reader) (*Table, error) {
	var buf [savedSize]byte
	if _, err := io.ReadFull(r, buf[:8]); err != nil {
		return nil, fmt.Errorf("session table: %w", err)
	}
	t := NewTable()
	for count := binary.BigEndian.Uint64(buf[:8]); count > 0; count-- {
		if _, err := io.ReadFull(r, buf[:]); err != nil {
			return nil, fmt.Errorf("session table: %w", err)
		}
		if err := t.load(buf[:]); err != nil {
			return nil, err
		}
	}
	return t, nil
}

var errDuplicate = errors.New("session table: a session is listed twice")

// SaveOpened writes when the sessions were opened, in ascending order of ids, each as 8 bytes. Save, whose format is older,
// leaves that out.
func (t *Table) SaveOpened(w io.Writer) error {
	buf := make([]byte, 0, 8*len(t.sessions))
	for _, id := range t.IDs() {
		buf = binary.BigEndian.AppendUint64(buf, uint64(t.sessions[id].Opened))
	}
	_, err := w.Write(buf)
	return err
}

// LoadOpened reads what SaveOpened wrote for the same sessions.
func (t *Table) LoadOpened(r io.Reader) error {
	var buf [8]byte
	for _, id := range t.IDs() {
		if _, err := io.ReadFull(r, buf[:]); err != nil {
			return fmt.Errorf("session table: %w", err)
		}
		t.sessions[id].Opened = int64(binary.BigEndian.Uint64(buf[:]))
	}
	return nil
}

func (t *Table) load(b []byte) error {
	id := int64(binary.BigEndian.Uint64(b))
	if t.sessions[id] != nil {
		return errDuplicate
	}
	registered := &Registration{}
	b = b[8+copy(registered.Password[:], b[8:]):]
	registered.Timeout = int64(binary.BigEndian.Uint64(b))
	registered.Epoch = binary.BigEndian.Uint32(b[8:])
	registered.NextSeq = binary.BigEndian.Uint64(b[12:])
	t.sessions[id] = registered
	return nil
}
