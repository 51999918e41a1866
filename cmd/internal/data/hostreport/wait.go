package hostreport

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A Wait reads the group again after a tenth of the time that it has waited, within these bounds. One request reads up to
// 1,000 hosts, whereas a watch would cost a request for each report.
const shortestPause, longestPause = 20 * time.Millisecond, time.Second

// Wait waits until the hosts of a group have answered a change of a subtree. Call Begin, make the change with the same
// client, and call Run.
type Wait struct {
	Client *client.Client
	Group  string
	Root   string // of the subtree

	MinHosts int // Run also waits until this many hosts have registered

	Ignored  func(member string, r *Record) // called once for each member that copies no part of the subtree; r may be nil
	Progress func(hosts []Host)             // called after each look at the group that does not end the wait

	hosts   map[string]Host // by node, all that were registered at some time
	ignored map[string]bool // by node
	targets map[string]target
}

// Begin notes the hosts that must answer. It fails if the login may not read the group.
func (w *Wait) Begin(ctx context.Context) error {
	w.hosts, w.ignored, w.targets = map[string]Host{}, map[string]bool{}, map[string]target{}
	if err := w.Client.Sync(ctx, w.Group); err != nil {
		return err
	}
	hosts, err := w.concerned(ctx)
	for _, h := range hosts {
		h.State = Behind
		w.hosts[h.Node] = h
	}
	return err
}

// Run returns the hosts, by name, when each is current or failing. That includes the hosts that register meanwhile. If ctx
// ends or a read fails before, Run returns the error and the last known states. written is the client's last zxid right
// after the change.
func (w *Wait) Run(ctx context.Context, written int64) ([]Host, error) {
	began := time.Now()
	for {
		err := w.look(ctx, written)
		hosts := slices.SortedFunc(maps.Values(w.hosts), func(a, b Host) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.created, b.created))
		})
		unanswered := slices.ContainsFunc(hosts, func(h Host) bool { return h.State == Behind || h.State == Gone })
		if err != nil || !unanswered && len(hosts) >= w.MinHosts {
			return hosts, err
		}
		w.Progress(hosts)
		if !sleep.For(ctx, min(max(time.Since(began)/10, shortestPause), longestPause)) {
			return hosts, ctx.Err()
		}
	}
}

// Overtaken reports whether the subtree has changed after the zxid written. The hosts may have answered for that change.
func (w *Wait) Overtaken(ctx context.Context, written int64) (bool, error) {
	t, err := readTarget(ctx, w.Client, w.Root)
	return t.zxid > written, err
}

// concerned reads the hosts that copy a part of the subtree.
func (w *Wait) concerned(ctx context.Context) ([]Host, error) {
	ignore := func(member string, r *Record) {
		if !w.ignored[member] {
			w.ignored[member] = true
			w.Ignored(member, r)
		}
	}
	hosts, others, err := list(ctx, w.Client, w.Group)
	for _, member := range others {
		ignore(member, nil)
	}
	return slices.DeleteFunc(hosts, func(h Host) bool {
		unrelated := !overlap(h.Path, w.Root)
		if unrelated {
			ignore(h.Node, &h.Record)
		}
		return unrelated
	}), err
}

// look updates the states of the hosts. The change has at most the zxid written.
func (w *Wait) look(ctx context.Context, written int64) error {
	registered, err := w.concerned(ctx)
	if err != nil {
		return err
	}
	present := map[string]bool{}
	for _, h := range registered {
		present[h.Node] = true
		if w.hosts[h.Node].State == Current { // whatever becomes of later changes
			continue
		}
		t, err := w.targetOf(ctx, h.Path, written)
		if err != nil {
			return err
		}
		h.State = t.stateOf(&h.Record)
		w.hosts[h.Node] = h
	}
	for node, h := range w.hosts {
		switch {
		case present[node]:
		case slices.ContainsFunc(registered, h.isFollowedBy):
			delete(w.hosts, node)
		case h.State == Behind:
			h.State = Gone
			w.hosts[node] = h
		}
	}
	return nil
}

// isFollowedBy reports whether next is the same watcher after a restart, or in a new session.
func (h Host) isFollowedBy(next Host) bool {
	return next.Name == h.Name && next.Path == h.Path && next.Into == h.Into && next.created > h.created
}

// targetOf returns the target for the part of the subtree that a host of path copies. The change may have left that part
// alone, and then the host needs only the part's last change.
func (w *Wait) targetOf(ctx context.Context, path string, written int64) (target, error) {
	if sdk.Below(w.Root, path) {
		path = w.Root
	}
	if t, ok := w.targets[path]; ok {
		return t, nil
	}
	t, err := readTarget(ctx, w.Client, path)
	if err != nil {
		return t, err
	}
	t.zxid = min(t.zxid, written) // a later change may have overtaken this change
	w.targets[path] = t
	return t, nil
}
