package plugin

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/linger"
)

const (
	maxRelays          = 1024 // connections of one process
	maxRelaysOfAddress = maxRelays / 4
	relayBuffer        = 8 << 10
	relayHandshakeTime = 10 * time.Second
	relayWriteTime     = time.Minute
)

// relays encrypts the connections of a plugin whose TLS library cannot use the signer. The plugin accepts a connection, and
// sends it with one end of a socket pair in a signerRequest. The other end then carries the plain text.
//
// Each connection has two goroutines. They end when the plugin's end closes, so also after the plugin has exited.
type relays struct {
	config *tls.Config
	log    *slog.Logger
	open   chan struct{} // has a token for each connection
	warned time.Time     // of a refused connection; only start uses it

	mu        sync.Mutex
	ofAddress map[string]int // the open connections of each IP address; guarded by mu
}

func newRelays(load func() *tls.Certificate, log *slog.Logger) *relays {
	certificate := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return load(), nil }
	config := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificate}
	return &relays{config: config, log: log, open: make(chan struct{}, maxRelays), ofAddress: map[string]int{}}
}

// count adds to the connections of a client's IP address, unless that exceeds the address's share.
func (r *relays) count(client net.Addr, added int) error {
	tcp, ok := client.(*net.TCPAddr)
	if !ok {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch ip := tcp.IP.String(); {
	case r.ofAddress[ip]+added > maxRelaysOfAddress:
		return fmt.Errorf("%s has reached the limit of %d TLS connections for one address", ip, maxRelaysOfAddress)
	case r.ofAddress[ip]+added == 0:
		delete(r.ofAddress, ip)
	default:
		r.ofAddress[ip] += added
	}
	return nil
}

// start relays between copies of two sockets: the client's, and that for the plain text. It logs one refusal a minute.
func (r *relays) start(sockets []*os.File) (err error) {
	defer func() {
		if err != nil && time.Since(r.warned) > time.Minute {
			r.warned = time.Now()
			r.log.Warn("refused a TLS connection to a frontend", "error", err)
		}
	}()
	if len(r.open) == cap(r.open) {
		return fmt.Errorf("the frontend has reached the limit of %d TLS connections", cap(r.open))
	}
	if len(sockets) != 2 {
		return fmt.Errorf("a relay needs 2 sockets, but the member has received %d", len(sockets))
	}
	client, err := net.FileConn(sockets[0])
	if err != nil {
		return err
	}
	plain, err := net.FileConn(sockets[1])
	if err != nil {
		return errors.Join(err, client.Close())
	}
	if err := r.count(client.RemoteAddr(), 1); err != nil {
		return errors.Join(err, client.Close(), plain.Close())
	}
	r.open <- struct{}{}
	go func() {
		relay(tls.Server(linger.Conn(client), r.config), plain)
		_ = r.count(client.RemoteAddr(), -1) // cannot exceed the share
		<-r.open
	}()
	return nil
}

// relay copies in both directions until the plugin has no more to send, or the client does not take it. It closes both ends.
func relay(client *tls.Conn, plain net.Conn) {
	defer client.Close()
	defer plain.Close()
	_ = client.SetDeadline(time.Now().Add(relayHandshakeTime))
	if client.Handshake() != nil {
		return
	}
	_ = client.SetDeadline(time.Time{})
	go func() { // ends when relay closes the connections
		_, _ = io.CopyBuffer(struct{ io.Writer }{plain}, client, make([]byte, relayBuffer))
		if half, ok := plain.(*net.UnixConn); ok {
			_ = half.CloseWrite() // the client may still wait for replies
		}
	}()
	for buffer := make([]byte, relayBuffer); ; {
		n, err := plain.Read(buffer)
		if err != nil {
			return
		}
		_ = client.SetWriteDeadline(time.Now().Add(relayWriteTime))
		if _, err := client.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// A socketReader reads a plugin's requests, and keeps the sockets that came last with them.
type socketReader struct {
	conn    io.Reader
	sockets []*os.File
}

// Read implements io.Reader.
func (r *socketReader) Read(p []byte) (int, error) {
	unix, ok := r.conn.(*net.UnixConn)
	if !ok {
		return r.conn.Read(p)
	}
	n, sockets, err := readWithSockets(unix, p)
	if len(sockets) > 0 {
		r.closeSockets()
		r.sockets = sockets
	}
	return n, err
}

func (r *socketReader) closeSockets() {
	for _, socket := range r.sockets {
		_ = socket.Close()
	}
	r.sockets = nil
}
