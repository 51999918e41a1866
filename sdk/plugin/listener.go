package plugin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
)

// A Listener accepts the TCP connections of a frontend. A frontend that embeds it is an [sdk.Readier]. The zero value is
// ready for use.
type Listener struct {
	where atomic.Pointer[string] // nil while it does not listen
}

// Ready implements sdk.Readier.
func (l *Listener) Ready() (where string, err error) {
	if where := l.where.Load(); where != nil {
		return *where, nil
	}
	return "", errors.New("the frontend does not listen")
}

// OpenPort returns the frontend's listener. Until the caller closes it, Ready reports the address as scheme://host:port.
//
// If the frontend's entry has the key listen, OpenPort ignores address and returns the member's socket, which stays open
// across restarts of the frontend. A process can open that socket once. If the entry also has the key tls, the connections
// use TLS with the member's certificate, protocols are offered by ALPN, and the scheme gets the suffix "s".
//
// Otherwise OpenPort listens on address, without TLS.
func (l *Listener) OpenPort(scheme, address string, protocols ...string) (net.Listener, error) {
	var listener net.Listener
	var err error
	if hostPort != nil {
		listener, err = hostPort.take(protocols)
		if hostPort.signer != nil {
			scheme += "s"
		}
	} else if listener, err = net.Listen("tcp", address); err != nil {
		err = fmt.Errorf("%w; give the frontend a free address as HOST:PORT", err)
	}
	if err != nil {
		return nil, err
	}
	l.where.Store(new(scheme + "://" + listener.Addr().String()))
	return &openPort{Listener: listener, close: sync.OnceValue(func() error {
		l.where.Store(nil)
		return listener.Close()
	})}, nil
}

type openPort struct {
	net.Listener
	close func() error
}

// Close implements net.Listener. A second call waits until the port is closed.
func (p *openPort) Close() error { return p.close() }

// ListenAndServe calls handle in a new goroutine for each connection to the listener from [Listener.OpenPort]. It closes a
// connection when handle returns, and all of them when ctx ends. It returns after the last handler, with nil if ctx has
// ended.
func (l *Listener) ListenAndServe(ctx context.Context, scheme, address string, handle func(context.Context, net.Conn)) error {
	listener, err := l.OpenPort(scheme, address)
	if err != nil {
		return err
	}
	var handlers sync.WaitGroup
	defer handlers.Wait()
	serving, stop := context.WithCancel(ctx)
	defer stop()
	defer listener.Close()
	context.AfterFunc(serving, func() { _ = listener.Close() })
	for {
		conn, err := listener.Accept()
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		handlers.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(serving, func() { _ = conn.Close() })()
			handle(serving, conn)
		})
	}
}
