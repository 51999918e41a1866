package nodes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func watchCommand(env *cli.Env) *cobra.Command {
	var recursive bool
	cmd := &cobra.Command{
		Use:   "watch PATH",
		Short: "Print an event for each change of a node or of its list of children",
		Long: "Print an event for each change of a node or of its list of children, until interrupted. The node does not have to\n" +
			"exist.\n\n" +
			"Several quick changes can appear as one event. A node that exists only for a moment may not appear at all.\n\n" +
			"The command continues through outages, expired sessions, restores and a lost permission, and warns on standard error\n" +
			"when it may have missed events. With --recursive it then also prints the event EventsMissed.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			status := &watchStatus{out: env.Out, path: args[0], recursive: recursive}
			serve := (&watcher{watchStatus: status}).run
			if recursive {
				serve = subtreeWatcher{status}.run
			}
			err := env.Follow(ctx, serve)
			if ctx.Err() != nil {
				return nil // an interrupt is the normal end
			}
			if errors.Is(err, sdk.ErrRevoked) {
				err = fmt.Errorf("watch %s: %w", args[0], err)
			}
			return cli.Fail(err)
		},
	}
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "print each creation, change and deletion of the node and of all nodes below it")
	return cmd
}

// watcher prints the changes of a node. It reads the node, prints what differs from the last read, and waits until a watch
// fires. Comparing states ensures that it misses no change between an event and the next watch.
type watcher struct {
	*watchStatus
	client *client.Client

	node     *client.Watch // nil if the watch must be set again
	children *client.Watch // nil likewise, and while the node does not exist
	last     sdk.Stat      // zero if the node did not exist
	deleted  int64         // zxid of the latest deletion, if its event had one
}

// run serves one session. It compares the node with the last read of the session before.
func (w *watcher) run(ctx context.Context, c *client.Client) error {
	w.client, w.node, w.children, w.deleted, w.gap = c, nil, nil, 0, gapSession
	for {
		now, err := w.read(ctx)
		if !w.started {
			w.last = now
		}
		if err := w.noteRead(err); err != nil {
			return err
		}
		if w.denied { // the server drops a watch whose event the client may not see
			now, w.node, w.children, w.deleted = w.last, nil, nil, 0
		}
		for _, e := range w.eventsSince(now) {
			if err := printEvent(w.out, e); err != nil {
				return err
			}
		}
		w.last = now
		if err := w.wait(ctx); err != nil {
			return err
		}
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

// wait returns when a watch has fired, or when the permission must be checked again.
func (w *watcher) wait(ctx context.Context) error {
	var node, children <-chan sdk.Event // never ready without a watch
	if w.node != nil {
		node = w.node.Event()
	}
	if w.children != nil {
		children = w.children.Event()
	}
	var e sdk.Event
	var fired bool
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(checkInterval(w.client)):
		return nil
	case e, fired = <-node:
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

// eventsSince returns the events that lead from the last Stat that the watcher saw to now. It compares more than
// the zxids, which a restored cluster may reuse.
func (w *watcher) eventsSince(now sdk.Stat) (events []sdk.Event) {
	add := func(kind sdk.EventKind, zxid int64) {
		events = append(events, sdk.Event{Kind: kind, Path: w.path, Zxid: zxid})
	}
	was := w.last
	if was.Czxid != now.Czxid || was.Ctime != now.Ctime {
		if was.Czxid != 0 {
			add(sdk.EventDeleted, w.deleted)
		}
		if now.Czxid == 0 {
			return events
		}
		add(sdk.EventCreated, now.Czxid)
		was = now
		was.Mzxid, was.Pzxid = now.Czxid, now.Czxid
	}
	if was.Mzxid != now.Mzxid || was.Mtime != now.Mtime {
		add(sdk.EventDataChanged, now.Mzxid)
	}
	if was.Pzxid != now.Pzxid || was.Cversion != now.Cversion {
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
