package main

import (
	"context"
	"errors"
	"net"

	"github.com/grove-coordination/grove/sdk"
)

// auth is AUTH USER PASSWORD, or AUTH TOKEN. The server logs, counts and delays a failure.
func (c *client) auth(ctx context.Context, args []string) (reply, error) {
	if len(args) != 1 && len(args) != 2 {
		return nil, wrongNumber("AUTH")
	}
	given := sdk.Credentials{Secret: args[len(args)-1]}
	if len(args) == 2 {
		given.User = args[0]
	}
	given.Address, _, _ = net.SplitHostPort(c.conn.RemoteAddr().String())
	who, err := sdk.LogIn(ctx, c.host, given)
	if err == nil {
		err = c.open(ctx, who)
	}
	switch {
	case errors.Is(err, sdk.ErrWrongLogin):
		return nil, refusal("WRONGPASS invalid username-password pair or user is disabled.")
	case errors.Is(err, sdk.ErrTooManyLogins), errors.Is(err, sdk.ErrNotServing):
		return nil, refusal("TRYAGAIN " + err.Error())
	case err != nil:
		return nil, refusal("ERR " + err.Error())
	}
	return replyOK, nil
}
