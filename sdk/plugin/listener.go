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

// ListenAndServe calls handle in a new goroutine for each connection to address. It closes a connection when handle returns,
// and all of them when ctx ends. It returns after the last handler, with nil if ctx has ended. Ready reports the address as
// scheme://host:port.
func (l *Listener) ListenAndServe(ctx context.Context, scheme, address string, handle func(context.Context, net.Conn)) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("%w; give the frontend a free address as HOST:PORT", err)
	}
	var handlers sync.WaitGroup
	defer handlers.Wait()
	serving, stop := context.WithCancel(ctx)
	defer stop()
	closePort := sync.OnceFunc(func() { _ = listener.Close() }) // a second call waits until the port is closed
	defer closePort()
	context.AfterFunc(serving, closePort)
	l.where.Store(new(scheme + "://" + listener.Addr().String()))
	defer l.where.Store(nil)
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
