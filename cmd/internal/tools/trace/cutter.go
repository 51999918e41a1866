package trace

import (
	"encoding/binary"
	"fmt"
)

const (
	lengthSize  = 4
	frameLimit  = 4 << 20   // what is kept of a frame to be read
	beginning   = 16        // what is kept of a longer one: its header
	implausible = 256 << 20 // a greater length means that the data is not a frame
)

// A cutter cuts a stream into frames, in whatever pieces it comes.
type cutter struct {
	have   []byte // of the frame under way: its length, and what is kept of its body
	length int    // of its body, once that is known
	seen   int    // bytes of its body that have come
	broken bool   // what came is not a frame: nothing more is cut
}

// cut takes the next piece. It passes on the body of each frame that ends in the piece, or the beginning and the length of a
// frame that is too long to keep. The slices are valid until the next call. It returns false once, at the first impossible
// length.
func (c *cutter) cut(piece []byte, whole func(body []byte), part func(beginning []byte, length int)) bool {
	for !c.broken {
		piece = c.header(piece)
		if len(c.have) < lengthSize {
			return true
		}
		if c.broken = c.length < 0 || c.length > implausible; c.broken {
			return false
		}
		if piece = c.body(piece); c.seen < c.length {
			return true
		}
		c.give(whole, part)
	}
	return true
}

// strange describes data that is not the length of a frame.
func (c *cutter) strange() string {
	return fmt.Sprintf("not ZooKeeper's protocol, so the rest is not printed: %x (%q)", c.have, c.have)
}

// unfinished reports whether a frame has begun and not ended.
func (c *cutter) unfinished() bool { return len(c.have) > 0 && !c.broken }

// header takes what is missing of the length.
func (c *cutter) header(piece []byte) (rest []byte) {
	if len(c.have) >= lengthSize {
		return piece
	}
	n := min(lengthSize-len(c.have), len(piece))
	c.have = append(c.have, piece[:n]...)
	if len(c.have) == lengthSize {
		c.length, c.seen = int(int32(binary.BigEndian.Uint32(c.have))), 0
	}
	return piece[n:]
}

// body takes what is missing of the body, and keeps of it what there is room for.
func (c *cutter) body(piece []byte) (rest []byte) {
	n := min(c.length-c.seen, len(piece))
	keep := n
	if c.length > frameLimit {
		keep = min(n, max(0, beginning-c.seen))
	}
	c.have = append(c.have, piece[:keep]...)
	c.seen += n
	return piece[n:]
}

func (c *cutter) give(whole func([]byte), part func([]byte, int)) {
	if kept := c.have[lengthSize:]; len(kept) == c.length {
		whole(kept)
	} else {
		part(kept, c.length)
	}
	if c.have = c.have[:0]; cap(c.have) > frameLimit/8 {
		c.have = nil
	}
	c.length, c.seen = 0, 0
}
