package store

import (
	"bytes"
	"encoding/binary"
	"os"
)

// placeHead begins the file with the place of a consumer. Varints follow: the fields of a place, the list of the pending
// messages, and that of the redelivered ones. The file has no checksum unless it is encrypted.
const placeHead = "\x16\x02"

// place says how far a consumer has come. The zero value is the start of the stream.
type place struct {
	acked, delivered     sequences
	pending, redelivered uint64 // the lengths of the lists
}

// sequences names a message by its number among the deliveries, and in the stream.
type sequences struct{ delivery, stream uint64 }

// parsePlace reports whether b has the form of a place.
func parsePlace(b []byte) (p place, ok bool) {
	b, ok = bytes.CutPrefix(b, []byte(placeHead))
	next := func() uint64 {
		value, n := binary.Uvarint(b)
		b, ok = b[max(n, 0):], ok && n > 0
		return value
	}
	skip := func(entries uint64, width int) {
		for ; ok && entries > 0; entries-- {
			for range width {
				next()
			}
		}
	}
	p.acked, p.delivered = sequences{next(), next()}, sequences{next(), next()}
	if p.pending = next(); p.pending > 0 {
		next() // the base of the delivery times
		skip(p.pending, 3)
	}
	p.redelivered = next()
	skip(p.redelivered, 2)
	return p, ok && len(b) == 0
}

// encode returns the file for a place, with empty lists.
func (p place) encode() []byte {
	b := []byte(placeHead)
	for _, n := range []uint64{p.acked.delivery, p.acked.stream, p.delivered.delivery, p.delivered.stream, 0, 0} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// distrustPlace moves a consumer in clear text back to its last acknowledged message, if it waits for no acknowledgement.
// Its filter has rejected the messages in between, and rejects them again. Or else a changed byte has moved it ahead.
func distrustPlace(a asset) error {
	stored, err := os.ReadFile(a.file(stateFile))
	if err != nil || exists(a.key().file) {
		return unlessMissing(err)
	}
	p, ok := parsePlace(stored)
	if !ok || p.pending+p.redelivered > 0 || p.acked.delivery == 0 || p.delivered.stream <= p.acked.stream {
		return nil
	}
	p.delivered.stream = p.acked.stream
	return writeFile(a.file(stateFile), p.encode())
}
