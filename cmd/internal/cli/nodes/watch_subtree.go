package nodes

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// subtreeWatcher prints the events of a recursive watch. It keeps no copy of the subtree.
type subtreeWatcher struct{ *watchStatus }

// run serves one session.
func (w subtreeWatcher) run(ctx context.Context, c *client.Client) error {
	w.gap = gapSession
	for {
		if err := w.follow(ctx, c); !errors.Is(err, client.ErrUnread) {
			return err
		}
		w.gap = gapUnread
	}
}

// follow sets a watch and prints its events. It checks the permission at intervals.
func (w subtreeWatcher) follow(ctx context.Context, c *client.Client) error {
	watch, err := c.Watch(ctx, w.path, sdk.WatchRecursive)
	if err != nil {
		return err
	}
	defer watch.Close()
	for {
		_, _, err := c.Exists(ctx, w.path)
		if err := w.noteRead(err); err != nil {
			return err
		}
		if err := w.printEvents(ctx, c, watch); err != nil {
			return err
		}
	}
}

// printEvents returns when the permission must be checked again.
func (w subtreeWatcher) printEvents(ctx context.Context, c *client.Client, watch *client.LastingWatch) error {
	period, cancel := context.WithTimeout(ctx, checkInterval(c))
	defer cancel()
	for {
		e, err := watch.Next(period)
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			return nil
		case err != nil, e.Kind == client.EventReconnected:
			return err
		case e.Kind == client.EventLost && e.Path == w.path:
			w.gap = gapServer
			return nil
		case e.Kind == client.EventLost:
			err = w.printGap(e.Path, gapServer)
		default:
			err = printEvent(w.out, e)
		}
		if err != nil {
			return err
		}
	}
}
