package reloadsocket

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"os"
	"time"
)

// tokenTime is how long a client may take to send the token.
const tokenTime = 5 * time.Second

// TokenPath returns the file with the token of the socket at a path.
func TokenPath(socket string) string { return socket + ".token" }

// ListenWithToken is like Listen, but accepts only clients that can read the file at TokenPath. Older versions of Landlock
// keep a frontend from that file, but not from the socket.
func ListenWithToken(path string) (net.Listener, error) {
	if path == "" {
		return nil, nil
	}
	token := []byte(rand.Text())
	if err := os.WriteFile(TokenPath(path), token, 0o600); err != nil {
		return nil, err
	}
	socket, err := Listen(path)
	if err != nil {
		return nil, errors.Join(err, os.Remove(TokenPath(path)))
	}
	return tokenListener{socket, token, TokenPath(path)}, nil
}

type tokenListener struct {
	net.Listener
	token []byte
	file  string
}

// Accept implements net.Listener. It closes the connections that do not begin with the token.
func (l tokenListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		got := make([]byte, len(l.token))
		_ = conn.SetReadDeadline(time.Now().Add(tokenTime)) // fails only when the connection has ended
		if _, err := io.ReadFull(conn, got); err == nil && subtle.ConstantTimeCompare(got, l.token) == 1 {
			return conn, nil
		}
		_ = conn.Close()
	}
}

// Close implements net.Listener.
func (l tokenListener) Close() error {
	_ = os.Remove(l.file) // an earlier call may have removed it
	return l.Listener.Close()
}
