package client

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// AwaitWatch waits until one of some watches has fired, and returns it. The error says that ctx or the session has ended, or
// wraps an [sdk.Refusal].
//
// A server drops the events that a client may not read, so a client that loses a role would wait for ever. So would a
// client without a login when a space is added. Therefore AwaitWatch looks at the nodes three times in a session timeout. It
// fails if roles hide one, and returns a watch that has missed its event. It keeps waiting while only an ACL hides a node.
func (c *Client) AwaitWatch(ctx context.Context, watches ...*Watch) (*Watch, error) {
	receive := func(channel any) reflect.SelectCase {
		return reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(channel)}
	}
	var cases []reflect.SelectCase
	for _, w := range watches {
		cases = append(cases, receive(w.events))
	}
	look := time.NewTicker(max(c.SessionTimeout()/3, firstPause))
	defer look.Stop()
	cases = append(cases, receive(ctx.Done()), receive(c.done), receive(look.C))
	for {
		switch i, _, received := reflect.Select(cases); {
		case received && i < len(watches):
			return watches[i], nil
		case !received && ctx.Err() != nil:
			return nil, ctx.Err()
		case !received && c.Err() != nil:
			return nil, c.Err()
		case !received: // the caller has taken its event before
			return watches[i], nil
		}
		for _, w := range watches {
			now, _, err := c.Exists(ctx, w.path)
			if why, refused := errors.AsType[*sdk.Refusal](err); refused && why.NoRole {
				return nil, err
			} else if err == nil && w.missed(now) {
				return w, nil
			}
		}
	}
}

// missed reports whether the watch should have fired on the way to a Stat.
func (w *Watch) missed(now sdk.Stat) bool {
	if w.children {
		return now.Czxid != w.stat.Czxid || now.Pzxid != w.stat.Pzxid
	}
	return now.Mzxid != w.stat.Mzxid
}
