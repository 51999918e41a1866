// Package natsconsumers lets a server ask its NATS frontend for the consumers, and helps it name their owners.
//
// For each listing the server takes a connection from the relay, sends the viewer, and reads the reply. So no NATS
// login is involved. The other end is in adapters/nats/consumers.go.
package natsconsumers

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	listingTimeout  = 5 * time.Second // for a whole listing
	progressTimeout = 2 * time.Second // the NATS process waits a second for each stream, and for all at once
	maxListingBytes = 16 << 20
)

// Client is the server's end.
type Client struct {
	dial func(context.Context) (net.Conn, error)
}

// viewer says whose consumers a listing has.
type viewer struct {
	All      bool
	Accounts []string
	Streams  []int64

	Subscriptions []sdk.Subscription `json:",omitempty"` // of the viewer's login

	AllAccounts []string `json:",omitempty"` // in place of the other fields; see SendAccounts
	Filled      []int64  `json:",omitempty"` // likewise; see AddProgress
}

// New returns a client that gets its connections from dial, which waits for a frontend until ctx ends.
func New(dial func(ctx context.Context) (net.Conn, error)) *Client { return &Client{dial} }

// List returns the consumers as JSON. With all it has every one. Otherwise it has those of some streams of accounts, and
// of the shared stream those that some accounts have declared, or all if that stream is open to every client.
// It also has the given subscriptions, and those of clients without an account if NATS is open to every client.
func (c *Client) List(ctx context.Context, all bool, accounts []string, streams []int64, own ...sdk.Subscription) (json.RawMessage, error) {
	return c.request(ctx, viewer{All: all, Accounts: accounts, Streams: streams, Subscriptions: own})
}

// AddProgress sets the field Filled of some streams, if the NATS process answers. It implements core.Config.StreamProgress.
func (c *Client) AddProgress(ctx context.Context, streams []access.Stream) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	var question viewer
	for i := range streams {
		question.Filled = append(question.Filled, streams[i].ID)
	}
	var percents map[int64]*int
	text, err := c.request(ctx, question)
	if err != nil || json.Unmarshal(text, &percents) != nil {
		return
	}
	for i := range streams {
		streams[i].Filled = percents[streams[i].ID]
	}
}

// request sends a viewer to the process that runs now, and returns its reply.
func (c *Client) request(ctx context.Context, v viewer) (json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	for {
		conn, err := c.dial(ctx)
		if err != nil {
			return nil, err
		}
		reply, err := ask(conn, deadline, v)
		if err == nil { // otherwise the process has ended, and the next one may answer
			return reply, nil
		}
	}
}

// ask gets one listing, and closes the connection.
func ask(conn net.Conn, deadline time.Time, v viewer) (reply json.RawMessage, err error) {
	defer conn.Close()
	_ = conn.SetDeadline(deadline) // it fails only if the connection is closed
	if err := json.NewEncoder(conn).Encode(v); err != nil {
		return nil, err
	}
	err = json.NewDecoder(io.LimitReader(conn, maxListingBytes)).Decode(&reply)
	return reply, err
}
