package recipes

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/grove-coordination/grove/sdk"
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
// may have the entry. An entry that Done has not removed goes back to the queue, as with Release.
// Done is a clean-up, so it also works with a context that has ended: see the package comment.
func (j *Job) Done(ctx context.Context) error {
	ctx, cancel := forCleanUp(ctx, j.client)
	defer cancel()
	err := j.Check()
	if err == nil {
		err = j.queue.finish(ctx, j.owner, j.Name, j.count)
	}
	j.end(ErrReleased)
	if err != nil {
		j.owner.abandon()
		return fmt.Errorf("finish %s: %w", j.Name, err)
	}
	return nil
}

// expire gives the entry back after a time, also if the hold was lost before. It ends with the lease or the session.
func (j *Job) expire(lease time.Duration) {
	select {
	case <-time.After(lease):
		j.end(fmt.Errorf("%w: the lease of %v has ended", ErrLost, lease))
		j.owner.abandon()
	case <-j.owner.freed:
	case <-j.client.Done():
	}
}

var errLeaseLost = fmt.Errorf("%w: another worker may have the entry", ErrLost)

// finish deletes an entry with its lease and its count in one transaction, if no other worker has counted since, and does
// more writes in it. After an error the caller releases the lease.
func (q *Queue) finish(ctx context.Context, lease *owner, name string, count int32, more ...sdk.Op) error {
	ops := append([]sdk.Op{
		{Kind: sdk.OpDelete, Path: q.node("attempts", name), Version: count},
		{Kind: sdk.OpDelete, Path: q.node("taken", name), Version: sdk.AnyVersion},
		{Kind: sdk.OpDelete, Path: q.node("entries", name), Version: sdk.AnyVersion},
	}, more...)
	return lease.exclusively(ctx, func() error {
		lease.releasing.Store(true)
		err := settle(ctx, q.Client, q.node("entries", name), wasDeleted, func() error {
			token, err := lease.find(ctx) // a worker with kazoo does not count, so the count alone proves too little
			if token == 0 {
				return cmp.Or(err, errLeaseLost)
			}
			err = multi(ctx, q.Client, ops...)
			lease.unsure = unanswered(err)
			return err
		})
		switch {
		case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeBadVersion):
			return errLeaseLost
		case err == nil && lease.unsure: // an operator may have deleted the entry, and left the lease
			lease.abandon()
		case err == nil:
			lease.free()
		}
		return err
	})
}

// lease creates the node of a lease. The error wraps sdk.CodeNodeExists if another worker has it.
func (q *Queue) lease(ctx context.Context, node string) (*owner, error) {
	acl, hidden, err := aclFor(ctx, q.Client, node, q.ACL)
	if err != nil {
		return nil, err
	}
	if hidden != nil { // other workers only list the leases
		if acl = widened(hidden.Usable); !grants(acl, sdk.PermRead) { // no entry can name this client
			warnOfACL(q.Client, hidden, readableByAll)
			acl = substitute(hidden, sdk.PermRead)
		}
	}
	return createNamed(ctx, q.Client, node, func() (sdk.Stat, error) {
		_, stat, err := q.Client.CreateStat(ctx, node, []byte(rand.Text()), sdk.ModeEphemeral, acl) // kazoo expects a worker's ID
		return stat, err
	})
}

// open reads an entry and counts the attempt. The job is nil when the entry is gone, or has just become a dead letter.
func (q *Queue) open(ctx context.Context, lease *owner, name string) (*Job, error) {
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
		first := []byte("1")
		err := createOnce(ctx, q.Client, counter, first, sdk.ModePersistent, q.ACL, hasData(first))
		return &Job{Name: name, Data: data, Tries: 1, queue: q}, err
	}
	if err != nil {
		return nil, err
	}
	tries, err := strconv.Atoi(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s is no number: %w", counter, err)
	}
	if q.Attempts > 0 && tries >= q.Attempts {
		return nil, q.bury(ctx, lease, name, data, stat.Version)
	}
	text = []byte(strconv.Itoa(tries + 1))
	err = settle(ctx, q.Client, counter, hasData(text), func() error { // only the worker with the lease counts
		_, err := q.Client.Set(ctx, counter, text, stat.Version)
		return err
	})
	return &Job{Name: name, Data: data, Tries: tries + 1, queue: q, count: stat.Version + 1}, err
}
