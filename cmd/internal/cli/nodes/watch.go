package nodes

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func watchCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "watch PATH",
		Short: "Print an event for each change of a node or of its list of children",
		Long: "Print an event for each change of a node or of its list of children, until interrupted. The node does not have to\n" +
			"exist.\n\n" +
			"Several quick changes can appear as one event. A node that exists only for a moment may not appear at all.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			return cli.Fail(env.WithClient(ctx, func(c *client.Client) error {
				err := (&watcher{out: env.Out, client: c, path: args[0]}).run(ctx)
				if ctx.Err() != nil {
					return nil // an interrupt is the normal end
				}
				return err
			}))
		},
	}
}

// watcher prints the changes of a node. It reads the node, prints what differs from the last read, and waits until a watch
// fires. Comparing states ensures that it misses no change between an event and the next watch.
type watcher struct {
	out    *cli.Output
	client *client.Client
	path   string

	node     *client.Watch // nil if the watch must be set again
	children *client.Watch // nil likewise, and while the node does not exist
	last     sdk.Stat      // zero if the node did not exist
	deleted  int64         // zxid of the latest deletion, if its event had one
}

func (w *watcher) run(ctx context.Context) error {
	var err error
	if w.last, err = w.read(ctx); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(w.out.Stderr, "watching", w.path); err != nil {
		return err
	}
	var reporting sync.WaitGroup
	defer reporting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reporting.Go(func() { w.reportOutages(ctx) })
	for {
		if err := w.wait(ctx); err != nil {
			return err
		}
		now, err := w.read(ctx)
		if err != nil {
			return err
		}
		for _, e := range w.eventsSince(now) {
			if err := printEvent(w.out, e); err != nil {
				return err
			}
		}
		w.last = now
	}
}

// reportOutages says when the client has lost its connection and when it has one again, until ctx or the session ends.
func (w *watcher) reportOutages(ctx context.Context) {
	for {
		if _, err := w.client.Await(ctx, client.StateDisconnected); err != nil {
			return
		}
		fmt.Fprintln(w.out.Stderr, "warning: connection lost: no change is printed until a server accepts this client again")
		if _, err := w.client.Await(ctx, client.StateConnected); err != nil {
			return
		}
		fmt.Fprintln(w.out.Stderr, "connected again")
	}
}

// read returns the Stat of the node, and sets the watches that are not set. It sets the watch on the children first, so
// that it misses no change between that watch and the Stat.
func (w *watcher) read(ctx context.Context) (stat sdk.Stat, err error) {
	for {
		if w.children == nil {
			_, _, w.children, err = w.client.ChildrenW(ctx, w.path)
			if err != nil && !errors.Is(err, sdk.CodeNoNode) {
				return stat, err
			}
		}
		var exists bool
		if w.node == nil {
			stat, exists, w.node, err = w.client.ExistsW(ctx, w.path)
		} else {
			stat, exists, err = w.client.Exists(ctx, w.path)
		}
		if err != nil || !exists || w.children != nil {
			return stat, err
		}
	}
}

// wait returns when a watch has fired, or after a while: the server sends no event to a client that has lost its role.
func (w *watcher) wait(ctx context.Context) error {
	var children <-chan sdk.Event // never ready without a watch
	if w.children != nil {
		children = w.children.Event()
	}
	var e sdk.Event
	var fired bool
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(w.client.SessionTimeout() / 3):
		return nil
	case e, fired = <-w.node.Event():
		w.node = nil
	case e, fired = <-children:
		w.children = nil
	}
	if !fired {
		return fmt.Errorf("watch %s: %w", w.path, w.client.Err())
	}
	if e.Kind == sdk.EventDeleted {
		w.deleted = e.Zxid
	}
	return nil
}

// eventsSince returns the events that lead from the last Stat that the watcher saw to now.
func (w *watcher) eventsSince(now sdk.Stat) (events []sdk.Event) {
	add := func(kind sdk.EventKind, zxid int64) {
		events = append(events, sdk.Event{Kind: kind, Path: w.path, Zxid: zxid})
	}
	was := w.last
	if was.Czxid != now.Czxid {
		if was.Czxid != 0 {
			add(sdk.EventDeleted, w.deleted)
		}
		if now.Czxid == 0 {
			return events
		}
		add(sdk.EventCreated, now.Czxid)
		was = sdk.Stat{Mzxid: now.Czxid, Pzxid: now.Czxid}
	}
	if was.Mzxid != now.Mzxid {
		add(sdk.EventDataChanged, now.Mzxid)
	}
	if was.Pzxid != now.Pzxid {
		add(sdk.EventChildrenChanged, now.Pzxid)
	}
	return events
}

func printEvent(out *cli.Output, e sdk.Event) error {
	return out.Print(fmt.Sprint(e.Kind, " ", e.Path), struct {
		Event string `json:"event"`
		Path  string `json:"path"`
		Zxid  int64  `json:"zxid,omitempty"`
	}{e.Kind.String(), e.Path, max(e.Zxid, 0)})
}
