package plugin

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// lengthSize is the size of the big-endian number before each packet on a socket, which says how many bytes follow.
const lengthSize = 4

// socket carries packets over a stream of bytes, without gRPC. It keeps a buffer of at most maxPacket for each direction.
type socket struct {
	out     io.Writer
	sending []byte // used by the sender alone

	in       *bufio.Reader
	received []byte // used by the receiver alone
}

func newSocket(conn io.ReadWriter) *socket {
	return &socket{out: conn, in: bufio.NewReaderSize(conn, frameGoal)}
}

// Send writes a packet with one call.
func (s *socket) Send(packet *pluginpb.Packet) (err error) {
	s.sending = binary.BigEndian.AppendUint32(s.sending[:0], 0)
	if s.sending, err = (proto.MarshalOptions{}).MarshalAppend(s.sending, packet); err != nil {
		return fmt.Errorf("encode packet: %w", err)
	}
	binary.BigEndian.PutUint32(s.sending, uint32(len(s.sending)-lengthSize))
	if _, err := s.out.Write(s.sending); err != nil {
		return fmt.Errorf("%w: %w", errSocketEnded, err)
	}
	return nil
}

// Recv reads the next packet.
func (s *socket) Recv() (*pluginpb.Packet, error) {
	if err := s.read(lengthSize); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(s.received)
	if size > maxPacket {
		return nil, fmt.Errorf("packet of %d bytes, more than %d", size, maxPacket)
	}
	if err := s.read(int(size)); err != nil {
		return nil, err
	}
	packet := new(pluginpb.Packet)
	if err := proto.Unmarshal(s.received, packet); err != nil { // copies what it keeps
		return nil, fmt.Errorf("decode packet: %w", err)
	}
	return packet, nil
}

// read replaces the received bytes with the next n.
func (s *socket) read(n int) error {
	s.received = slices.Grow(s.received[:0], n)[:n]
	if _, err := io.ReadFull(s.in, s.received); err != nil {
		// The cause stays out of the chain: io.EOF would read as the orderly end of a stream.
		return fmt.Errorf("%w: %v", errSocketEnded, err)
	}
	return nil
}
