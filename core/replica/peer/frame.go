package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/grove-coordination/grove/core/internal/bulk"
	"github.com/grove-coordination/grove/core/replica/batch"
)

// On a forwarding stream the follower sends:
//
//	hello   version, 1 byte: 1; term, 8 bytes, big endian; length of the follower's id, 1 byte; the id
//	frames  kind, 1 byte: 1 record, 2 report; length as uvarint; bytes
//
// The leader accepts the stream with one byte, 1, and sends nothing else. It refuses by closing the connection.
const (
	helloVersion = 1
	accepted     = 1
)

// FrameKind says what a frame holds. The numbers are part of the protocol.
type FrameKind byte

// The kinds of frames.
const (
	FrameRecord FrameKind = 1 // a proposal
	FrameReport FrameKind = 2 // what the follower tells the leader about its clients; see Forwarder.Report
)

var errFrame = errors.New("forwarding stream: damaged frame")

func appendHello(dst []byte, from string, term uint64) []byte {
	return appendText(binary.BigEndian.AppendUint64(append(dst, helloVersion), term), from)
}

func readHello(conn net.Conn) (*FollowerStream, error) {
	s, version, err := readAnyHello(conn)
	if err == nil && version != helloVersion {
		return nil, fmt.Errorf("forwarding stream has version %d, which this release does not know", version)
	}
	return s, err
}

func readAnyHello(conn net.Conn) (s *FollowerStream, version byte, err error) {
	var head [9]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return nil, 0, fmt.Errorf("hello of a stream: %w", err)
	}
	if head[0] != helloVersion && head[0] != questionsVersion && head[0] != callsVersion {
		return nil, head[0], nil
	}
	from, err := readText(conn)
	if err != nil {
		return nil, 0, fmt.Errorf("hello of a stream: %w", err)
	}
	return &FollowerStream{From: from, Term: binary.BigEndian.Uint64(head[1:]), conn: conn}, head[0], nil
}

func appendFrame(dst []byte, kind FrameKind, payload []byte) []byte {
	return batch.AppendRecord(append(dst, byte(kind)), payload)
}

// frameReader reads frames into a buffer that it reuses.
type frameReader struct {
	r   *bufio.Reader
	buf []byte
}

// next gives the next frame. The payload is valid until the next call. A frame that was cut off is io.ErrUnexpectedEOF, an
// end between two frames io.EOF.
func (f *frameReader) next() (kind FrameKind, payload []byte, err error) {
	first, err := f.r.ReadByte()
	if err != nil {
		return 0, nil, err
	}
	length, err := binary.ReadUvarint(f.r)
	kind = FrameKind(first)
	switch {
	case errors.Is(err, io.EOF):
		return 0, nil, io.ErrUnexpectedEOF
	case err != nil:
		return 0, nil, err
	case length > batch.MaxLargeRecord, kind != FrameRecord && kind != FrameReport:
		return 0, nil, errFrame
	}
	if err := f.fill(int(length)); err != nil {
		return 0, nil, err
	}
	return kind, f.buf, nil
}

// fill reads length bytes. The buffer grows with the bytes that arrive and not with the announced length.
func (f *frameReader) fill(length int) error {
	const step = 64 << 10
	if f.buf = f.buf[:0]; cap(f.buf) > 1<<20 && length <= step {
		f.buf = nil // do not keep the memory of one large record
	}
	for have := 0; have < length; have = len(f.buf) {
		part := min(length-have, step)
		f.buf = bulk.Grow(f.buf, part)[:have+part]
		if _, err := io.ReadFull(f.r, f.buf[have:]); err != nil {
			return fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, err)
		}
	}
	return nil
}
