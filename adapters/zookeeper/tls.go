package zookeeper

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/x500"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// CertificateFiles reads a certificate chain and its key, both PEM, and returns a function for tls.Config.GetCertificate.
// The function reads the files again when they have changed. While that fails, as when only one of them was replaced so
// far, it returns the last good pair and logs the reason. The error is that of the first reading.
func CertificateFiles(certFile, keyFile string, log *slog.Logger) (func(*tls.ClientHelloInfo) (*tls.Certificate, error), error) {
	files, err := pemfile.NewReloader(certFile, keyFile, log.With("room", "adapters/zookeeper"))
	if err != nil {
		return nil, err
	}
	return func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return files.Certificate(), nil }, nil
}

// Subject returns the name in a client certificate as ACLs of the scheme x509 have it, or "" if the certificate has none.
func Subject(rawSubject []byte) string { return x500.Name(rawSubject) }

// Why a connection is closed on which only one side speaks TLS.
var (
	errClientTLS   = errors.New("the client speaks TLS, and this port does not: clients with TLS use the port of listen.zookeeper_tls")
	errClientPlain = errors.New("the client does not speak TLS, and the port of listen.zookeeper_tls needs it")
	// errHandshakeTLS is why one is closed whose client and this server refuse each other's certificates or versions.
	errHandshakeTLS = errors.New("the TLS handshake failed")
	// errOtherProtocol is why a connection is closed whose client sends text in place of a handshake.
	errOtherProtocol = errors.New("this port speaks ZooKeeper's protocol")
)

const (
	// helloStart are the first two bytes of a client that speaks TLS: a handshake record of version 3. As the beginning of a
	// frame they are a length of 369 million bytes.
	helloStart = 0x1603
	// noTLS is what such a client gets. Its TLS library reports that the answer is no TLS, which is clearer than a connection
	// that was closed.
	noTLS = "This port does not speak TLS.\n"
	// noHTTP is the reply to an HTTP request. The reason is in the status line too, because many clients print only that.
	noHTTP = "HTTP/1.1 400 This port speaks ZooKeeper's protocol\r\nConnection: close\r\n\r\n" +
		"This port speaks ZooKeeper's protocol. HTTP clients use the port of listen.http, or of listen.admin for metrics and health checks.\n"
)

// alert is what a client gets that does not speak TLS at a port with TLS: a record with the fatal alert unexpected_message.
// The client of package sdk/client recognizes it.
var alert = []byte{0x15, 3, 3, 0, 2, 2, 10}

// explainTLS tells the client, and says in the error, that only one side speaks TLS, or that the client speaks another
// protocol. Other errors are returned as they are.
func (c *conn) explainTLS(err error) error {
	if frame, ok := errors.AsType[*wire.FrameError](err); ok && uint32(frame.Length)>>16 == helloStart && c.server.cfg.TLS == nil {
		c.sayLast(c.socket, []byte(noTLS))
		return errClientTLS
	} else if ok && frame.Length>>24 >= ' ' { // it begins with text
		return c.explainProtocol(string(binary.BigEndian.AppendUint32(nil, uint32(frame.Length))))
	}
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && record.Conn != nil {
		c.sayLast(record.Conn, alert)
		return errClientPlain
	}
	if socket, ok := c.socket.(*tls.Conn); ok && !socket.ConnectionState().HandshakeComplete && !isGone(err) {
		return fmt.Errorf("%w: %w", errHandshakeTLS, err)
	}
	return err
}

// explainProtocol names the protocol of a client by its first four bytes, which ZooKeeper's protocol takes for a length.
func (c *conn) explainProtocol(start string) error {
	switch start {
	case "GET ", "HEAD", "POST", "PUT ", "DELE", "PATC", "OPTI":
		c.sayLast(c.socket, []byte(noHTTP))
		return fmt.Errorf("the client speaks HTTP, and %w: use the port of listen.http or listen.admin", errOtherProtocol)
	case "PRI ":
		return fmt.Errorf("the client speaks gRPC or HTTP/2, and %w: etcd clients use the port of etcd.listen", errOtherProtocol)
	}
	return fmt.Errorf("the client began with %q, which is no handshake or four-letter word, and %w", start, errOtherProtocol)
}

// isGone reports whether the client went away or said nothing, as a program does that only looks whether the port is open.
func isGone(err error) bool {
	for _, gone := range []error{io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, net.ErrClosed, syscall.ECONNRESET} {
		if errors.Is(err, gone) {
			return true
		}
	}
	return false
}

// sayLast sends the last bytes of a connection, and lets the client read them before the connection is closed.
func (c *conn) sayLast(socket net.Conn, last []byte) {
	_ = socket.SetDeadline(time.Now().Add(lingerTime))
	if _, err := socket.Write(last); err != nil {
		return
	}
	if half, ok := socket.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, socket, int64(c.server.cfg.FrameLimit))
	}
}
