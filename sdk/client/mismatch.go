package client

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// ErrNeedsTLS is the reason of Dial when a server speaks TLS at its port and Config.TLS is not set.
var ErrNeedsTLS = errors.New("the server speaks TLS at this port")

// ErrNoTLS is the reason of Dial when Config.TLS is set and the server does not speak TLS at its port.
var ErrNoTLS = errors.New("the server does not speak TLS at this port")

// The first bytes of a TLS record (RFC 8446, 5.1): its type, and the major version.
const (
	recordAlert     = 0x15
	recordHandshake = 0x16
	majorVersion    = 3
)

// otherProtocols names protocols by the first four bytes of a server, which ZooKeeper's protocol takes for a length.
var otherProtocols = map[string]string{"HTTP": "HTTP", "INFO": "NATS", "SSH-": "SSH", "-ERR": "the protocol of Redis"}

// busyWait tells two servers apart that hang up in a handshake: one without TLS does so at once, and a busy one later.
const busyWait = time.Second

// errBusy says that a server has accepted the connection, and has let the TLS handshake wait.
var errBusy = errors.New("the server may be too busy")

func isHangUp(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) }

// explainTLS says of an error whether only one side speaks TLS, or whether the server has refused the client in TLS. Another
// attempt would end in the same way, so refused ends Dial.
func explainTLS(err error, duringHandshake bool) (explained error, refused bool) {
	if frame, ok := errors.AsType[*wire.FrameError](err); ok {
		first, second := byte(frame.Length>>24), byte(frame.Length>>16)
		if second == majorVersion && (first == recordAlert || first == recordHandshake) {
			return ErrNeedsTLS, true
		}
		if protocol := otherProtocols[string(binary.BigEndian.AppendUint32(nil, uint32(frame.Length)))]; protocol != "" {
			return fmt.Errorf("the server speaks %s at this port: use the port of listen.zookeeper or listen.zookeeper_tls", protocol), true
		}
	}
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(record.RecordHeader[:4]) == "INFO" {
		return fmt.Errorf("%w: it speaks NATS", ErrNoTLS), true
	} else if ok {
		return fmt.Errorf("%w: %w", ErrNoTLS, err), true
	}
	if duringHandshake && isHangUp(err) {
		return fmt.Errorf("%w; does the server speak TLS at this port?", err), true
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" { // crypto/tls has got an alert
		return err, true
	}
	return err, false
}
