package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Queue gives each entry to one worker at a time. A worker has a lease on its entry. When it dies, loses its session or
// keeps the entry for too long, another worker gets the entry; so a worker may do again what another has begun. An entry
// that was given out too often becomes a dead letter.
//
// The lease of a lost session ends for the worker before another gets the entry, as with [Lock], and an entry is removed
// only by the worker that has the lease.
//
// It is LockingQueue of kazoo. Workers with kazoo count no attempts, and leave the count of an entry behind that they
// remove.
type Queue struct {
	Client   *client.Client
	Path     string        // the node of the queue; made when missing
	Lease    time.Duration // how long a worker may keep an entry; 0: while its session lives
	Attempts int           // how often an entry is given out before it is a dead letter; 0: without limit
	ACL      []sdk.ACL     // of the nodes; nil: that of the parent
}

// The nodes of a queue. Entry NAME is in entries/NAME, or dead/NAME; taken/NAME is its lease, and attempts/NAME counts.
func (q *Queue) node(kind, name string) string { return q.Path + "/" + kind + "/" + name }

// normalPriority is that of kazoo.
const normalPriority = 100

// Put adds an entry behind all others, and returns its name. When the reply is lost, the error wraps
// [client.ErrUnknownOutcome]: the entry may be in the queue.
func (q *Queue) Put(ctx context.Context, data []byte) (string, error) {
	return q.PutPriority(ctx, data, normalPriority)
}

// PutPriority is Put with a priority from 0 to 999. Entries with a lower number come first; that of Put is 100.
func (q *Queue) PutPriority(ctx context.Context, data []byte, priority int) (string, error) {
	if priority < 0 || priority > 999 {
		return "", fmt.Errorf("put into %s: the priority is %d, and must be from 0 to 999", q.Path, priority)
	}
	node, err := createWithParents(ctx, q.Client, q.node("entries", fmt.Sprintf("entry-%03d-", priority)), data, sdk.ModePersistentSequential, q.ACL)
	_, name := sdk.SplitPath(node)
	return name, err
}

// Take waits for an entry and a lease on it. Release gives the entry back to the queue, Job.Done removes it.
// If ctx or the session ends during its last request, the attempt may count, as that of a worker that dies does.
func (q *Queue) Take(ctx context.Context) (*Job, error) {
	for {
		entries, entriesWatch, err := q.list(ctx, "entries")
		if err != nil {
			return nil, err
		}
		taken, takenWatch, err := q.list(ctx, "taken")
		if err != nil {
			return nil, err
		}
		for _, name := range entries {
			if slices.Contains(taken, name) {
				continue
			}
			if job, err := q.try(ctx, name); job != nil || err != nil {
				return job, err
			}
		}
		if err := fired(ctx, q.Client, entriesWatch, takenWatch); err != nil {
			return nil, err
		}
	}
}

// list is sorted by priority and age. The watch tells of its next change.
func (q *Queue) list(ctx context.Context, kind string) ([]string, *client.Watch, error) {
	path := q.Path + "/" + kind
	for {
		names, _, w, err := q.Client.ChildrenW(ctx, path)
		if errors.Is(err, sdk.CodeNoNode) {
			err = createFolder(ctx, q.Client, path, nil, q.ACL)
			if err == nil {
				continue
			}
		}
		slices.Sort(names)
		return names, w, err
	}
}

// try gets the lease on an entry. The job is nil when another was faster, or when the entry is a dead letter by then.
func (q *Queue) try(ctx context.Context, name string) (*Job, error) {
	lease, err := q.lease(ctx, q.node("taken", name))
	if err != nil {
		return nil, except(err, sdk.CodeNodeExists)
	}
	job, err := q.open(ctx, lease, name)
	if job == nil || err != nil {
		lease.giveUp(ctx)
		if unanswered(err) && ctx.Err() == nil {
			err = nil // the entry is free again, and Take looks at it anew
		}
		return nil, err
	}
	job.Hold = newHold(ctx, lease)
	if q.Lease > 0 {
		go job.expire(q.Lease)
	}
	return job, nil
}
