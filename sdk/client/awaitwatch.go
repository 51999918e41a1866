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
// A server drops the events that a client may not read, so a client that loses a role would wait for ever. Therefore a
// client with a login looks at the nodes three times in a session timeout. It fails if it may no longer read one, and
// returns a watch that has missed its event.
func (c *Client) AwaitWatch(ctx context.Context, watches ...*Watch) (*Watch, error) {
	receive := func(channel any) reflect.SelectCase {
		return reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(channel)}
	}
	var cases []reflect.SelectCase
	for _, w := range watches {
		cases = append(cases, receive(w.events))
	}
	cases = append(cases, receive(ctx.Done()), receive(c.done))
	if config := &c.dialer.config; len(config.Auth) > 0 || config.TLS != nil {
		look := time.NewTicker(max(c.SessionTimeout()/3, firstPause))
		defer look.Stop()
		cases = append(cases, receive(look.C))
	}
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
			if _, refused := errors.AsType[*sdk.Refusal](err); refused {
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
