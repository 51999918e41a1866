package plugin

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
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

const (
	// socketVariable is the environment variable in which the host names the socket that the plugin inherits.
	socketVariable = "GROVE_PLUGIN_SOCKET"
	// socketHeader is the header of the Attach stream with which a plugin says that all packets take the socket.
	socketHeader = "grove-socket"
)

// errSocketEnded is in the error of a socket that can no longer be read or written. The stream tells why.
var errSocketEnded = errors.New("the socket of the plugin has ended")

// takeSocket returns what carries the packets of a plugin: the inherited socket, or the stream if conn is nil. The socket
// is closed when the stream ends.
func takeSocket(stream grpc.BidiStreamingServer[pluginpb.Packet, pluginpb.Packet], conn *net.UnixConn) packets {
	if conn == nil {
		return stream
	}
	context.AfterFunc(stream.Context(), func() { _ = conn.Close() })
	_ = stream.SendHeader(metadata.Pairs(socketHeader, "1")) // fails only on a stream that has ended
	return newSocket(conn)
}

// attachStream is the host's end of the Attach stream.
type attachStream interface {
	packets
	Header() (metadata.MD, error)
}

// followChoice waits for the header of the stream, which comes with the first packet at the latest, and returns what the
// plugin has chosen to carry its packets. conn is the host's end of the socket, or nil. The caller closes it in the end.
func followChoice(stream attachStream, conn *net.UnixConn) packets {
	if conn == nil {
		return stream
	}
	if header, _ := stream.Header(); len(header.Get(socketHeader)) == 0 { // Recv repeats an error
		_ = conn.Close()
		return stream
	}
	s := &streamSocket{socket: newSocket(conn), ended: make(chan error, 1)}
	go func() { // ends with the stream
		_, err := stream.Recv()
		if err == nil {
			err = errors.New("the plugin has chosen the socket, and sent a packet on the stream")
		}
		s.ended <- err
		_ = conn.CloseRead() // a child of a dead plugin may hold the other end
	}()
	return s
}

// streamSocket is the host's end of a socket that lasts as long as its Attach stream.
type streamSocket struct {
	*socket
	ended chan error // gets the error with which the stream has ended
}

// Recv reads the next packet. At the end of the socket it returns the error of the stream.
func (s *streamSocket) Recv() (*pluginpb.Packet, error) {
	packet, err := s.socket.Recv()
	if errors.Is(err, errSocketEnded) {
		select {
		case err = <-s.ended:
		case <-time.After(drainTimeout):
		}
	}
	return packet, err
}

// pipes joins the two directions of a connection.
type pipes struct {
	io.Reader
	io.Writer
}

// ServeHost offers a host to the [ConnectHost] at the other end of two pipes. It returns when in or ctx ends. After the end
// of ctx, one goroutine remains until in ends. Package plugintest uses the pair; a plugin needs neither.
func ServeHost(ctx context.Context, in io.Reader, out io.Writer, host sdk.Host) error {
	ended := make(chan error, 1)
	go func() {
		ended <- newBorder(newSocket(pipes{in, out}), host, new(traffic), func(_, _ string) {}).run(ctx)
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, errSocketEnded) {
			return err
		}
	case <-ctx.Done():
	}
	return nil
}

// ConnectHost returns the host that [ServeHost] offers, as a plugin sees it. Its two goroutines end when in does.
func ConnectHost(in io.Reader, out io.Writer) sdk.Host {
	life, end := context.WithCancel(context.Background())
	l := newLink(newSocket(pipes{in, out}))
	host := newRemote(life, l)
	go func() { _ = l.write() }() // the reader reports a broken connection
	go func() {
		defer end()
		_ = l.read(host.handle)
		l.close(errCoreGone)
		host.lose(errCoreGone)
	}()
	return host
}
