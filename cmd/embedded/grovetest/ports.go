package grovetest

import (
	"context"
	"errors"
	"net"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// reservations holds an open connection at each port of a cluster. A member can listen on such a port, but the system gives
// it to no other socket while that member is down.
type reservations struct{ held []net.Conn }

// reserve returns a free address on loopback.
func (r *reservations) reserve(ctx context.Context) (string, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	if err := errors.Join(r.hold(ctx, listener), listener.Close()); err != nil {
		return "", err
	}
	// A process that another test is starting has a copy of the listener until its program runs.
	for address := listener.Addr().String(); ; sleep.For(ctx, pollInterval) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return address, ctx.Err()
		}
		_ = conn.Close() // nothing was written
	}
}

// hold keeps both ends of a connection to a listener.
func (r *reservations) hold(ctx context.Context, listener net.Listener) error {
	dialed, err := new(net.Dialer).DialContext(ctx, "tcp", listener.Addr().String())
	if err != nil {
		return err
	}
	r.held = append(r.held, dialed)
	accepted, err := listener.Accept()
	if err != nil {
		return err
	}
	r.held = append(r.held, accepted)
	return nil
}

func (r *reservations) release() {
	for _, conn := range r.held {
		_ = conn.Close() // nothing was written
	}
	r.held = nil
}
