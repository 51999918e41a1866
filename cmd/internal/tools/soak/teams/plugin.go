package teams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"

	"github.com/grove-coordination/grove/sdk"
)

// pluginConn is a client of Plugin.
type pluginConn struct {
	net.Conn
	in *json.Decoder
}

func openPlugin(ctx context.Context, l login) (conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", l.server.Plugin)
	if err != nil {
		return nil, err
	}
	c := &pluginConn{socket, json.NewDecoder(socket)}
	if _, err := c.call(ctx, pluginRequest{Path: l.user, Data: []byte(l.secret)}); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *pluginConn) call(ctx context.Context, request pluginRequest) ([]byte, error) {
	if err := json.NewEncoder(c).Encode(request); err != nil {
		return nil, err
	}
	return c.receive(ctx)
}

// receive returns the next reply. It closes the connection if ctx ends first.
func (c *pluginConn) receive(ctx context.Context) ([]byte, error) {
	defer context.AfterFunc(ctx, c.close)()
	var reply pluginReply
	if err := c.in.Decode(&reply); err != nil {
		return nil, err
	}
	if reply.Code != sdk.OK {
		return nil, fmt.Errorf("%w: %s", reply.Code, reply.Error)
	}
	if reply.Error != "" {
		return nil, errors.New(reply.Error)
	}
	return reply.Data, nil
}

func (c *pluginConn) put(ctx context.Context, path string, data []byte) error {
	_, err := c.call(ctx, pluginRequest{Verb: "put", Path: path, Data: data})
	return err
}

func (c *pluginConn) get(ctx context.Context, path string) ([]byte, error) {
	return c.call(ctx, pluginRequest{Verb: "get", Path: path})
}

func (c *pluginConn) watch(ctx context.Context, path string, seen func([]byte)) error {
	data, err := c.call(ctx, pluginRequest{Verb: "watch", Path: inEverySpace(path)})
	for err == nil {
		seen(data)
		data, err = c.receive(ctx)
	}
	return err
}

func (c *pluginConn) close() { _ = c.Close() }
