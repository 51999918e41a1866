package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
)

// Dial connects to the adapter of another member. Setting is the result of [Relay.Setting].
func Dial(ctx context.Context, setting, member string) (net.Conn, error) {
	return request(ctx, setting, requestDial+member)
}

// Accept waits until the adapter of another member connects, and returns that connection.
func Accept(ctx context.Context, setting string) (net.Conn, error) {
	return request(ctx, setting, requestWait)
}

// MayForm returns nil if the members may form a NATS cluster, and otherwise the reason why not.
func MayForm(ctx context.Context, setting string) error {
	conn, err := request(ctx, setting, requestForm)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// request sends a request to the relay, and returns the connection once the relay has answered that it is ready.
func request(ctx context.Context, setting, text string) (net.Conn, error) {
	address, secret, _ := strings.Cut(setting, " ")
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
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
