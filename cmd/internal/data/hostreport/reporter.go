package hostreport

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/recipes"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// retryPause is the time before a Reporter repeats a write that the server has refused.
const retryPause = 5 * time.Second

// Reporter keeps the record of one host up to date. No method but Serve waits for a server.
type Reporter struct {
	group   string
	warn    func(string)
	changed chan struct{} // has capacity 1, and receives a value after a change of record
	warned  string        // the last failure of Serve, or "" after a success

	mu          sync.Mutex // guards the fields below
	record      Record
	first, last int64 // the versions that this session has received; 0 before the first
	missingFrom int64 // the version since which the subtree does not exist; 0 if it exists
}

// NewReporter returns the reporter of the host name, which copies the subtree at path into a directory or a file.
func NewReporter(group, name, path, into string, warn func(string)) *Reporter {
	record := Record{Kind: recordKind, Name: name, Path: path, Into: into}
	return &Reporter{group: group, warn: warn, changed: make(chan struct{}, 1), record: record}
}

// Reset forgets all versions. Call it before each session, because a restored cluster can have lower zxids.
func (r *Reporter) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.first, r.last, r.missingFrom = 0, 0, 0
	r.record = Record{Kind: recordKind, Name: r.record.Name, Path: r.record.Path, Into: r.record.Into}
}

// Received notes an update that the host is going to apply. Its source needs mirror.Sessions.Versions.
func (r *Reporter) Received(u mirror.Update) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.first, r.last = cmp.Or(r.first, u.Version), u.Version
	if u.Fresh {
		r.missingFrom = u.Version
	}
	for _, c := range u.Changes {
		switch {
		case c.Path != r.record.Path:
		case c.Kind == sdk.Deleted:
			r.missingFrom = u.Version
		default:
			r.missingFrom = 0
		}
	}
}

// Finished notes that the host has applied a version, or why it has not. It ignores the versions of earlier sessions.
func (r *Reporter) Finished(version int64, failure error, output string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if version < r.first || version > r.last {
		return
	}
	record := &r.record
	record.Missing = r.missingFrom != 0 && version >= r.missingFrom
	record.Denied = errors.Is(failure, sdk.CodeNoAuth)
	if failure == nil {
		record.Applied, record.Failed, record.Error, record.Output = version, 0, "", ""
	} else {
		record.Failed, record.Error, record.Output = version, failure.Error(), output
	}
	if record.Failed == record.Applied { // the host could not repair its files
		record.Applied = 0
	}
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

func (r *Reporter) encode() []byte {
	r.mu.Lock()
	record := r.record
	r.mu.Unlock()
	record.clean()
	data, _ := json.Marshal(record) // texts and numbers cannot fail
	return data
}

// Serve keeps the host registered until ctx or the session ends. It warns of failures, and retries.
func (r *Reporter) Serve(ctx context.Context, c *client.Client) {
	for ctx.Err() == nil && c.Err() == nil {
		r.pause(ctx, c, r.register(ctx, c))
	}
}

// register joins the group, and updates the record until the registration may be lost.
func (r *Reporter) register(ctx context.Context, c *client.Client) error {
	r.mu.Lock()
	name := fmt.Sprintf("%s@%x", r.record.Name, uint64(c.SessionID()))
	r.mu.Unlock()
	stored := r.encode()
	hold, err := (&recipes.Group{Client: c, Path: r.group}).Join(ctx, name, stored)
	if err != nil {
		return err
	}
	defer func() { _ = hold.Release(ctx) }() // the next Join, or the end of the session, completes it
	for ctx.Err() == nil && hold.Check() == nil {
		if data := r.encode(); !bytes.Equal(data, stored) {
			if _, err := c.Set(ctx, hold.Node(), data, sdk.AnyVersion); err != nil {
				stored = nil
				r.pause(ctx, c, err) // the old record stays, so that an import still waits for this host
				continue
			}
			stored = data
		}
		if r.warned != "" {
			r.warned = ""
			r.warn("reporting to " + r.group + " works again")
		}
		select {
		case <-r.changed:
		case <-hold.Context().Done():
		case <-ctx.Done():
		}
	}
	return nil
}

// pause warns of a failure, unless it is the same as before, and waits before the next attempt.
func (r *Reporter) pause(ctx context.Context, c *client.Client, err error) {
	if err == nil || ctx.Err() != nil || c.Err() != nil || errors.Is(err, client.ErrUnknownOutcome) { // the watcher reports outages
		return
	}
	if err.Error() != r.warned {
		r.warned = err.Error()
		r.warn(fmt.Sprintf("cannot report to %s: %v; still writing the files, and retrying", r.group, err))
	}
	sleep.For(ctx, retryPause)
}
