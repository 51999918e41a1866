package recipes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Job is an entry of a queue on which a worker has a lease. The context of the hold ends when another worker may get the
// entry. Release gives the entry back.
type Job struct {
	*Hold
	Name  string // of the entry
	Data  []byte // of the entry
	Tries int    // how often the entry was given out, this time included

	queue *Queue
	count int32 // version of the node that counts the attempts; each worker changes it
}

// Done removes the entry, and ends the lease. The error wraps ErrLost if the worker has lost the lease: another worker
// may have the entry.
func (j *Job) Done(ctx context.Context) error {
	err := j.Check()
	if err == nil {
		err = j.queue.finish(ctx, j.Name, j.count)
	}
	j.end(ErrReleased)
	if err != nil {
		return fmt.Errorf("finish %s: %w", j.Name, err)
	}
	return nil
}

// finish deletes an entry with its lease and its count in one transaction, if no other worker has counted since, and does
// more writes in it.
func (q *Queue) finish(ctx context.Context, name string, count int32, more ...sdk.Op) error {
	ops := append([]sdk.Op{
		{Kind: sdk.OpDelete, Path: q.node("attempts", name), Version: count},
		{Kind: sdk.OpDelete, Path: q.node("taken", name), Version: sdk.AnyVersion},
		{Kind: sdk.OpDelete, Path: q.node("entries", name), Version: sdk.AnyVersion},
	}, more...)
	for {
		err := multi(ctx, q.Client, ops...)
		switch {
		case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeBadVersion):
			return fmt.Errorf("%w: another worker may have the entry", ErrLost)
		case !errors.Is(err, client.ErrUnknownOutcome) || ctx.Err() != nil:
			return err
		}
		if _, there, err := q.Client.Exists(ctx, q.node("entries", name)); err != nil || !there {
			return err
		}
	}
}

// lease makes the node of a lease, and returns its token; 0 if another worker has it.
func (q *Queue) lease(ctx context.Context, node string) (int64, error) {
	id := rand.Text() // two workers may share a session
	acl, hidden, err := aclFor(ctx, q.Client, node, q.ACL)
	if err != nil {
		return 0, err
	}
	if hidden != nil { // other workers only list the leases
		if acl = widened(hidden.Usable); !grants(acl, sdk.PermRead) { // no entry can name this client
			warnOfACL(q.Client, hidden, readableByAll)
			acl = substitute(hidden, sdk.PermRead)
		}
	}
	for sent := false; ; sent = true {
		_, stat, err := q.Client.CreateStat(ctx, node, []byte(id), sdk.ModeEphemeral, acl)
		switch {
		case errors.Is(err, sdk.CodeNodeExists) && sent:
			data, stat, err := q.Client.Get(ctx, node)
			if string(data) == id {
				return stat.Czxid, err
			}
			if errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNoAuth) {
				err = nil
			}
			return 0, err
		case errors.Is(err, sdk.CodeNodeExists):
			return 0, nil
		case errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil:
			continue
		case errors.Is(err, client.ErrUnknownOutcome):
			go q.dropLease(node, id)
		}
		return stat.Czxid, err
	}
}

// dropLease deletes a lease whose worker has given up before it got the reply. It ends with the session: every call fails
// then.
func (q *Queue) dropLease(node, id string) {
	ctx := context.Background()
	if q.Client.Sync(ctx, node) != nil {
		return
	}
	if data, _, err := q.Client.Get(ctx, node); err == nil && string(data) == id {
		_ = remove(ctx, q.Client, node)
	}
}

// open reads an entry and counts the attempt. The job is nil when the entry is gone, or has just become a dead letter.
func (q *Queue) open(ctx context.Context, name string) (*Job, error) {
	data, _, err := q.Client.Get(ctx, q.node("entries", name))
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	counter := q.node("attempts", name)
	text, stat, err := q.Client.Get(ctx, counter)
	if errors.Is(err, sdk.CodeNoNode) {
		if _, err := createWithParents(ctx, q.Client, counter, []byte("1"), sdk.ModePersistent, q.ACL); err != nil {
			return nil, err
		}
		return &Job{Name: name, Data: data, Tries: 1, queue: q}, nil
	}
	if err != nil {
		return nil, err
	}
	tries, err := strconv.Atoi(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s is no number: %w", counter, err)
	}
	if q.Attempts > 0 && tries >= q.Attempts {
		return nil, q.bury(ctx, name, data, stat.Version)
	}
	stat, err = q.Client.Set(ctx, counter, []byte(strconv.Itoa(tries+1)), stat.Version)
	return &Job{Name: name, Data: data, Tries: tries + 1, queue: q, count: stat.Version}, err
}
