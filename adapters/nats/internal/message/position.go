package message

import (
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"
)

// Position identifies a change in the change log. The zero Position comes before all changes.
type Position struct {
	Zxid       int64
	Index      int  // the index of the change in its transaction
	Size       int  // the number of changes in the transaction
	InSnapshot bool // a snapshot was announced and has not ended
}

// After returns the position at the end of the transaction zxid, whatever its changes were.
func After(zxid int64) Position { return Position{Zxid: zxid, Size: 1} }

// EndsTransaction reports whether the change is the last one of its transaction.
func (p Position) EndsTransaction() bool { return p.Index+1 >= p.Size }

// ResumeAfter returns the zxid after which to read the change log again. The result repeats an unfinished transaction.
func (p Position) ResumeAfter() int64 {
	if p.EndsTransaction() {
		return p.Zxid
	}
	return p.Zxid - 1
}

// PositionOf reads the position from the headers of a message. It does not check the signature.
func PositionOf(header nats.Header) (Position, error) {
	zxid, err := strconv.ParseInt(header.Get(HeaderZxid), 10, 64)
	if err != nil {
		return Position{}, fmt.Errorf("header %s %q", HeaderZxid, header.Get(HeaderZxid))
	}
	index, err := strconv.Atoi(header.Get(HeaderIndex))
	if err != nil || index < 0 {
		return Position{}, fmt.Errorf("header %s %q", HeaderIndex, header.Get(HeaderIndex))
	}
	size, err := strconv.Atoi(header.Get(HeaderSize))
	if err != nil || size <= index {
		return Position{}, fmt.Errorf("header %s %q", HeaderSize, header.Get(HeaderSize))
	}
	snapshot := header.Get(HeaderSnapshot)
	return Position{zxid, index, size, snapshot == snapshotFollows || snapshot == snapshotNode || snapshot == snapshotGone}, nil
}

// Before reports whether a publisher passes p before other. A snapshot comes before the end of its transaction.
func (p Position) Before(other Position) bool {
	switch {
	case p.Zxid != other.Zxid:
		return p.Zxid < other.Zxid
	case p.EndsTransaction():
		return p.InSnapshot && other.EndsTransaction() && !other.InSnapshot
	}
	return other.EndsTransaction() || p.Index < other.Index
}
