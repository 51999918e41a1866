package plugin

import (
	"context"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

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
