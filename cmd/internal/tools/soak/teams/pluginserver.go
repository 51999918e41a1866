package teams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// Plugin is a frontend as a third party would write it. It knows nothing about the state of its server, and passes on the
// errors of its calls. Requests and replies are values of JSON, and the first request is the login.
type Plugin struct {
	Listen string `json:"listen"`

	plugin.Listener `json:"-"`
}

type pluginRequest struct {
	Verb, Path string // put, get, watch or mirror; a login has the user in Path, and the secret in Data
	Data       []byte
}

type pluginReply struct {
	Data  []byte
	Error string
	Code  sdk.Code // of the error, if it has one
}

// Name implements sdk.Frontend.
func (p *Plugin) Name() string { return "soak" }

// Configure implements sdk.Configurer.
func (p *Plugin) Configure(settings []byte) error { return plugin.DecodeSettings(settings, p) }

// Serve implements sdk.Frontend.
func (p *Plugin) Serve(ctx context.Context, host sdk.Host) error {
	return p.ListenAndServe(ctx, p.Name(), p.Listen, func(ctx context.Context, conn net.Conn) {
		c := &pluginClient{host: host, in: json.NewDecoder(conn), out: json.NewEncoder(conn)}
		err := c.serve(ctx)
		_ = c.reply(nil, err) // the client may have gone
	})
}

// pluginClient is the plugin's side of a connection.
type pluginClient struct {
	host sdk.Host
	in   *json.Decoder
	out  *json.Encoder
	who  []sdk.Identity
}

func (c *pluginClient) reply(data []byte, err error) error {
	if err != nil {
		code, _ := errors.AsType[sdk.Code](err)
		return c.out.Encode(pluginReply{Error: err.Error(), Code: code})
	}
	return c.out.Encode(pluginReply{Data: data})
}

// serve answers requests, and returns the error that has ended the connection.
func (c *pluginClient) serve(ctx context.Context) (err error) {
	var request pluginRequest
	if err := c.in.Decode(&request); err != nil {
		return err
	}
	if c.who, err = sdk.LogIn(ctx, c.host, sdk.Credentials{User: request.Path, Secret: string(request.Data)}); err != nil {
		return err
	}
	tree := sdk.NewReopeningCaller(c.host, sdk.Login{Identities: c.who})
	defer tree.Close()
	for err = c.reply(nil, nil); err == nil; {
		if err = c.in.Decode(&request); err == nil {
			err = c.answer(ctx, tree, request)
		}
	}
	return err
}

func (c *pluginClient) answer(ctx context.Context, tree *sdk.ReopeningCaller, request pluginRequest) error {
	switch request.Verb {
	case "put":
		_, err := tree.Do(ctx, sdk.Op{Kind: sdk.OpPut, Path: request.Path, Data: request.Data})
		return c.reply(nil, err)
	case "get":
		result, err := tree.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: request.Path})
		if errors.Is(err, sdk.CodeNoNode) {
			return c.reply(nil, nil)
		}
		return c.reply(result.Data, err)
	case "watch":
		return c.follow(ctx, request.Path)
	case "mirror":
		return mirror.Keep(ctx, mirror.HostAs(c.host, c.who), request.Path, func(u mirror.Update) error {
			return c.reply(json.Marshal(mirroredState{u.Fresh, u.Zxid, u.Nodes}))
		})
	}
	return fmt.Errorf("%q is no request", request.Verb)
}

// follow sends the data of each change that fits a pattern, until the feed or the connection fails.
func (c *pluginClient) follow(ctx context.Context, pattern string) error {
	status, err := c.host.Status(ctx)
	if err != nil {
		return err
	}
	feed, err := c.host.FollowAs(ctx, c.who, sdk.Following{From: status.Last, Paths: []string{pattern}})
	if err != nil {
		return err
	}
	defer feed.Close()
	batch := make([]sdk.Transaction, 16)
	for err = c.reply(nil, nil); err == nil; {
		var n int
		n, err = feed.Next(ctx, batch)
		for _, transaction := range batch[:n] {
			for _, change := range transaction.Changes {
				err = errors.Join(err, c.reply(change.Data, nil))
			}
		}
	}
	return err
}
