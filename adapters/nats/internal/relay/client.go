package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// redialPause is how long Await waits after a failure.
const redialPause = time.Second

// Dialer connects to the address of a relay.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// DialTCP connects through the network of the operating system.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// routeDialer prefers the relay's Unix socket, which allows a handover.
func routeDialer(setting string) Dialer {
	_, secret, _ := strings.Cut(setting, " ")
	return func(ctx context.Context, address string) (net.Conn, error) {
		if local, ok := localAddress(secret); ok {
			if conn, err := new(net.Dialer).DialContext(ctx, "unix", local); err == nil {
				return conn, nil
			}
		}
		return DialTCP(ctx, address)
	}
}

// Await waits until the server connects to a service, and returns that connection. It fails only when ctx ends.
func Await(ctx context.Context, dial Dialer, setting, service string) (net.Conn, error) {
	for ctx.Err() == nil {
		conn, err := request(ctx, dial, setting, service)
		if err == nil {
			return conn, nil
		}
		sleep.For(ctx, redialPause)
	}
	return nil, ctx.Err()
}

// Dial connects to the adapter of another member. Setting is the result of [Relay.Setting].
func Dial(ctx context.Context, setting, member string) (net.Conn, error) {
	return request(ctx, routeDialer(setting), setting, requestDial+member)
}

// Accept waits until the adapter of another member connects, and returns that connection.
func Accept(ctx context.Context, setting string) (net.Conn, error) {
	return request(ctx, routeDialer(setting), setting, requestWait)
}

// request sends a request to the relay, and returns the connection once the relay has answered that it is ready.
func request(ctx context.Context, dial Dialer, setting, text string) (net.Conn, error) {
	address, secret, _ := strings.Cut(setting, " ")
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	_, err = fmt.Fprintf(conn, "%s %s\n", secret, text)
	var answer string
	if err == nil {
		answer, err = ReadLine(conn)
	}
	if err == nil && answer != answerReady {
		err = errors.New(answer)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
