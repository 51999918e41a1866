package nats

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
)

// acceptPause follows a failed accept, as when the process has no file descriptor left.
const acceptPause = 50 * time.Millisecond

// portHooks holds the arguments of ExtendPort.
type portHooks struct {
	second    func(address string, port net.Addr) net.Listener
	handshake func(*tls.ClientHelloInfo, *tls.Config)
	address   string // Settings.Listen, before the open port replaces it
}

// ExtendPort lets second return another listener, or nil, when the embedded server has opened the port for an address. It
// lets handshake change the configuration of each TLS handshake. It must be called before Serve.
func (f *Frontend) ExtendPort(second func(address string, port net.Addr) net.Listener, handshake func(*tls.ClientHelloInfo, *tls.Config)) {
	f.port = portHooks{second: second, handshake: handshake}
}

// forwardSecond passes the connections of the second listener on to the port, because nats-server listens at one address.
// stop ends its goroutines.
func (f *Frontend) forwardSecond(port net.Addr) (stop func()) {
	var second net.Listener
	f.port.address = cmp.Or(f.port.address, f.settings.Listen)
	if f.port.second != nil {
		second = f.port.second(f.port.address, port)
	}
	if second == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			client, err := second.Accept()
			if err != nil {
				sleep.For(ctx, acceptPause)
				continue
			}
			running.Go(func() {
				defer client.Close()
				defer context.AfterFunc(ctx, func() { _ = client.Close() })()
				if server, err := new(net.Dialer).DialContext(ctx, "tcp", port.String()); err == nil {
					relay.Splice(client, server)
				}
			})
		}
	})
	return func() { cancel(); _ = second.Close(); running.Wait() }
}
