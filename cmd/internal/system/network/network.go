// Package network opens the ports of the server and the connections of the commands. They are those of the operating system,
// unless a test has put another network into the context, to run them on virtual time.
package network

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"github.com/grove-coordination/grove/sdk/client"
)

// Network replaces the network of the operating system. Package sdk/shared/simtest has one.
type Network interface {
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

type key struct{}

// With returns a context in which the functions of this package use n.
func With(ctx context.Context, n Network) context.Context { return context.WithValue(ctx, key{}, n) }

// Listen opens a TCP port.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	if n, ok := ctx.Value(key{}).(Network); ok {
		return n.Listen(ctx, "tcp", address)
	}
	var tcp net.ListenConfig
	tcp.SetMultipathTCP(false) // with Go's default, the kernel sets up MPTCP for every connection and drops it again
	return tcp.Listen(ctx, "tcp", address)
}

// Dial connects to a TCP port, with TLS unless secure is nil.
func Dial(ctx context.Context, address string, secure *tls.Config) (net.Conn, error) {
	dial := new(net.Dialer).DialContext
	if n, ok := ctx.Value(key{}).(Network); ok {
		dial = n.DialContext
	}
	conn, err := dial(ctx, "tcp", address)
	if err != nil || secure == nil {
		return conn, err
	}
	if secure.ServerName == "" {
		secure = secure.Clone()
		secure.ServerName, _, _ = net.SplitHostPort(address) // the dial has accepted the address
	}
	encrypted := tls.Client(conn, secure)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // the handshake's error is the cause
		return nil, err
	}
	return encrypted, nil
}

// DialSession opens a session, as client.Dial does.
func DialSession(ctx context.Context, config client.Config) (*client.Client, error) {
	return client.Dial(ctx, WithDialer(ctx, config))
}

// WithDialer returns config with the dialer of the network in ctx, if it has one.
func WithDialer(ctx context.Context, config client.Config) client.Config {
	if n, ok := ctx.Value(key{}).(Network); ok {
		config.Dial = n.DialContext
	}
	return config
}

// HTTPClient returns a client for the ports of servers, which ignores HTTP_PROXY and HTTPS_PROXY. secure is its
// configuration for HTTPS, or nil.
func HTTPClient(ctx context.Context, secure *tls.Config) *http.Client {
	transport := &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}
	if n, ok := ctx.Value(key{}).(Network); ok {
		transport.DialContext = n.DialContext
	}
	return &http.Client{Transport: transport}
}
