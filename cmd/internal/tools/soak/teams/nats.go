package teams

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// natsConn sends requests to the embedded NATS server, and has plain subscriptions.
type natsConn struct {
	*nats.Conn
	marker  string // a node that get must still write; a NATS request cannot sync
	account int    // of its login
}

func dialNATS(l login) (*nats.Conn, error) {
	return nats.Connect(l.server.NATS, nats.Secure(l.withoutCertificate()), nats.UserInfo(l.user, l.secret), nats.NoReconnect(),
		nats.Timeout(callTimeout), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
}

func openNATS(_ context.Context, l login) (conn, error) {
	nc, err := dialNATS(l)
	return &natsConn{nc, Root + "/" + l.user + "/marker", l.account}, err
}

// subjectOf returns the subject of all changes of the nodes that fit a pattern.
func subjectOf(pattern string) string { return "grove.*" + strings.ReplaceAll(pattern, "/", ".") }

// call returns the data in the reply to a request, and nil for a missing node.
func (c *natsConn) call(ctx context.Context, verb string, request map[string]any) ([]byte, error) {
	body, _ := json.Marshal(request) // texts and booleans always marshal
	msg, err := c.RequestWithContext(ctx, "grove-service."+verb, body)
	if err != nil {
		return nil, err
	}
	var reply struct {
		Data  string
		Error struct {
			Code int32
			Text string
		}
	}
	if err := json.Unmarshal(msg.Data, &reply); err != nil {
		return nil, err
	}
	switch code := sdk.Code(reply.Error.Code); {
	case code == sdk.CodeNoNode && verb == "get":
		return nil, nil
	case code != sdk.OK:
		return nil, fmt.Errorf("%w: %s", code, reply.Error.Text)
	}
	return []byte(reply.Data), nil
}

func (c *natsConn) put(ctx context.Context, path string, data []byte) error {
	_, err := c.call(ctx, "set", map[string]any{"path": path, "data": string(data), "create": true})
	return err
}

func (c *natsConn) get(ctx context.Context, path string) ([]byte, error) {
	if c.marker != "" {
		if err := c.put(ctx, c.marker, nil); err != nil {
			return nil, err
		}
		c.marker = ""
	}
	return c.call(ctx, "get", map[string]any{"path": path})
}

func (c *natsConn) watch(ctx context.Context, path string, seen func([]byte)) error {
	sub, err := c.SubscribeSync(subjectOf(inEverySpace(path)))
	if err != nil {
		return err
	}
	if err := c.FlushTimeout(callTimeout); err != nil {
		return err
	}
	seen(nil)
	for {
		msg, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			return err
		}
		seen(msg.Data)
	}
}

func (c *natsConn) close() { c.Close() }
