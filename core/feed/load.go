package feed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/grove-coordination/grove/sdk"
)

// ErrCorrupt is wrapped by every error of Load that is about what was read and not about reading it.
var ErrCorrupt = errors.New("the change log in the snapshot is damaged, or has another format")

// Load reads a window that Save wrote, and not a byte more. It is as it was saved, even when that is more than the
// limits allow: the next Append trims it. Memory is taken only for bytes that were read. Load reads in small pieces,
// so in should be buffered.
func Load(in io.Reader, l Limits) (*Window, error) { return load(in, l, 0) }

// LoadNewest is Load, and drops the oldest transactions while it reads when they take over a MiB more than the limits allow.
// So a small server can load the window of a large one. The window begins after a transaction that exceeds [Room].
func LoadNewest(in io.Reader, l Limits) (*Window, error) {
	if l.Bytes <= 0 {
		return Load(in, l)
	}
	return load(in, l, l.Bytes+1<<20)
}

// load keeps at most so many bytes, or with 0 all.
func load(in io.Reader, l Limits, most int64) (*Window, error) {
	d := decoder{in: in, room: math.MaxInt64}
	if most > 0 {
		d.room = Room(l, 0)
	}
	w, count := d.header(l)
	for i := uint64(0); i < count && d.err == nil; i++ {
		d.transaction(w)
		for most > 0 && w.bytes > most && w.kept.count > 1 {
			w.floor = w.kept.head(0).zxid
			w.dropOldest()
		}
	}
	d.trailer()
	if d.err != nil {
		return nil, fmt.Errorf("load the change log after zxid %#x: %w", w.Last(), d.err)
	}
	return w, nil
}

// decoder reads the format piece by piece. After the first error it gives zeros.
type decoder struct {
	in    io.Reader
	sum   uint32 // CRC-32C of what was read
	err   error
	room  int64                 // for one transaction
	marks bool                  // private changes are marked
	fixed [transactionSize]byte // where the parts of fixed length are read into
}

func (d *decoder) header(l Limits) (w *Window, count uint64) {
	w = New(l)
	b := d.take(headerSize)
	v := binary.BigEndian.Uint32(b[4:])
	switch {
	case d.err != nil:
		return w, 0
	case string(b[:4]) != magic:
		d.corrupt("it begins with %q", b[:4])
	case v != version && v != versionEpochs:
		d.corrupt("it has version %d, and this release reads versions %d and %d", v, version, versionEpochs)
	}
	w.floor = int64(binary.BigEndian.Uint64(b[8:]))
	count = binary.BigEndian.Uint64(b[16:])
	if w.floor < 0 {
		d.corrupt("it begins after the zxid %#x", w.floor)
	}
	if v == versionEpochs {
		d.marks, w.marked = true, true
		d.epochs(w)
	}
	return w, count
}

// epochs reads where the zxids go on at a higher number.
func (d *decoder) epochs(w *Window) {
	count := binary.BigEndian.Uint32(d.take(4))
	if count > maxEpochs {
		d.corrupt("it has %d epochs", count)
	}
	for last := int64(0); count > 0 && d.err == nil; count-- {
		b := d.take(epochSize)
		e := epoch{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:]))}
		if d.err == nil && (e.last < last || e.begin <= e.last) {
			d.corrupt("an epoch follows on zxid %#x and begins after %#x", e.last, e.begin)
		}
		last = e.begin
		w.epochs = append(w.epochs, e)
	}
}

func (d *decoder) transaction(w *Window) {
	b := d.take(transactionSize)
	t := sdk.Transaction{
		Zxid:    int64(binary.BigEndian.Uint64(b)),
		Time:    int64(binary.BigEndian.Uint64(b[8:])),
		Session: int64(binary.BigEndian.Uint64(b[16:])),
		Changes: make([]sdk.Change, 0, 1),
	}
	changes := binary.BigEndian.Uint32(b[24:])
	if d.err == nil && t.Zxid <= w.Last() {
		d.corrupt("the next zxid is %#x", t.Zxid)
	}
	if changes&noted != 0 {
		changes &^= noted
		t.Note = d.note()
	}
	room := d.room
	for i := uint32(0); i < changes && d.err == nil; i++ {
		c := d.change()
		room -= Weight(&c)
		if room >= 0 {
			t.Changes = append(t.Changes, c)
		}
	}
	switch {
	case d.err != nil:
	case room < 0:
		w.Forget(t.Zxid)
	default:
		w.push(t, 0)
	}
}

func (d *decoder) change() sdk.Change {
	b := d.take(changeSize)
	kind, isCounted := b[0]&^counted, b[0]&counted != 0
	if d.marks {
		kind &^= private
	}
	c := sdk.Change{
		Kind:    sdk.ChangeKind(kind),
		Private: d.marks && b[0]&private != 0,
		Version: int32(binary.BigEndian.Uint32(b[1:])),
		Owner:   int64(binary.BigEndian.Uint64(b[5:])),
	}
	path, data := int32(binary.BigEndian.Uint32(b[13:])), int32(binary.BigEndian.Uint32(b[17:]))
	switch {
	case d.err != nil:
		return c
	case c.Kind.String() == "" && c.Kind != Omitted:
		d.corrupt("a change has the unknown kind %d", c.Kind)
	case path < 0:
		d.corrupt("a path has length %d", path)
	case data < -1:
		d.corrupt("the data of a change has length %d", data)
	}
	c.Path = string(d.blob(int(path)))
	if data >= 0 {
		c.Data = d.blob(int(data))
	}
	if isCounted {
		d.counted(&c)
	}
	return c
}

func (d *decoder) trailer() {
	sum := d.sum
	if stored := binary.BigEndian.Uint32(d.take(trailerSize)); d.err == nil && stored != sum {
		d.corrupt("its checksum is %#08x, and not %#08x", sum, stored)
	}
}

// take reads n bytes, which are valid until the next take.
func (d *decoder) take(n int) []byte {
	b := d.fixed[:n]
	d.fill(b)
	return b
}

// blob reads n bytes to keep. It never has more than twice the room of what was really there, so that a false length
// costs nothing.
func (d *decoder) blob(n int) []byte {
	const first = 4 << 10
	b := make([]byte, 0, max(0, min(n, first)))
	for len(b) < n && d.err == nil {
		if len(b) == cap(b) {
			b = append(make([]byte, 0, min(n, 2*cap(b))), b...)
		}
		d.fill(b[len(b):cap(b)])
		b = b[:cap(b)]
	}
	return b
}

// fill reads all of b, or leaves zeros there.
func (d *decoder) fill(b []byte) {
	if d.err == nil {
		switch _, err := io.ReadFull(d.in, b); {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			d.corrupt("it ends too early")
		case err != nil:
			d.err = err
		}
	}
	if d.err != nil {
		clear(b)
		return
	}
	d.sum = crc32.Update(d.sum, castagnoli, b)
}

// corrupt notes what is wrong, unless something was before.
func (d *decoder) corrupt(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
	}
}
