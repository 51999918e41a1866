package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// unanswered reports whether a write has failed and may have been applied.
func unanswered(err error) bool { return errors.Is(err, client.ErrUnknownOutcome) }

// unresolved returns the error of a step that followed an unanswered write. It still says that the write may have been
// applied. write is nil if there was no such write.
func unresolved(write, step error) error {
	if write == nil || step == nil {
		return step
	}
	return fmt.Errorf("%w; then: %w", write, step)
}

// except returns err, or nil if it wraps code.
func except(err error, code sdk.Code) error {
	if errors.Is(err, code) {
		return nil
	}
	return err
}

// repeat calls write until it gets a reply. It is only for writes whose repeat cannot undo what another program did since.
func repeat(ctx context.Context, write func() error) error {
	var lost error
	for {
		err := write()
		if !unanswered(err) || ctx.Err() != nil {
			return unresolved(lost, err)
		}
		lost = err
	}
}

// finding is the state of a node after an unanswered write.
type finding struct {
	there   bool
	data    []byte
	created bool // the node is newer than the start of the write
	touched bool // another client may have written, created or deleted the node since then
}

// wasDeleted reports whether the node that the write meant is gone.
func wasDeleted(f finding) bool { return !f.there || f.created }

// hasData returns a test for a node with some data.
func hasData(data []byte) func(finding) bool {
	return func(f finding) bool { return f.there && bytes.Equal(f.data, data) }
}

// settle calls write, which changes the node at path, so that it is applied at most once. After a lost reply it looks at the
// node. If nobody has touched the node, the write was not applied, and settle repeats it. Otherwise it succeeds if reached
// finds what the write was to achieve, and else returns the error of the write.
//
// A change counts from the client's latest reply on. So a caller that has not just read uses lookAndSettle.
func settle(ctx context.Context, c *client.Client, path string, reached func(finding) bool, write func() error) error {
	for {
		since := c.LastZxid()
		err := write()
		if !unanswered(err) || ctx.Err() != nil {
			return err
		}
		found, readErr := inspect(ctx, c, path, since)
		switch {
		case readErr != nil:
			return unresolved(err, readErr)
		case found.touched && reached(found):
			return nil
		case found.touched:
			return err
		}
	}
}

// lookAndSettle calls settle after a read, whose reply has the server's present zxid.
func lookAndSettle(ctx context.Context, c *client.Client, path string, reached func(finding) bool, write func() error) error {
	_, _, _ = c.Exists(ctx, path) // the client may lack the right to read; the write reports each other error
	return settle(ctx, c, path, reached, write)
}

// inspect tells what has become of a node since a zxid. After its sync, no earlier request of the session can still arrive.
func inspect(ctx context.Context, c *client.Client, path string, since int64) (finding, error) {
	if err := c.Sync(ctx, path); err != nil {
		return finding{}, err
	}
	data, stat, err := c.Get(ctx, path)
	if !errors.Is(err, sdk.CodeNoNode) {
		return finding{there: true, data: data, created: stat.Czxid > since, touched: stat.Mzxid > since}, err
	}
	for { // a node that came and went has left a trace only in the nearest parent
		path, _ = sdk.SplitPath(path)
		stat, there, err := c.Exists(ctx, path)
		if there || err != nil {
			return finding{touched: stat.Pzxid > since}, err
		}
	}
}

// createOnce creates a persistent node as settle describes, and its missing parents in a mode.
func createOnce(ctx context.Context, c *client.Client, path string, data []byte, parents sdk.CreateMode, acl []sdk.ACL,
	reached func(finding) bool) error {
	return withParents(ctx, c, path, parents, acl, func() error {
		return lookAndSettle(ctx, c, path, reached, func() error {
			_, err := create(ctx, c, path, data, sdk.ModePersistent, acl)
			return err
		})
	})
}

// deleteOnce deletes a persistent node if it is there, as settle describes. It is a clean-up: see forCleanUp.
func deleteOnce(ctx context.Context, c *client.Client, path string) error {
	ctx, cancel := forCleanUp(ctx, c)
	defer cancel()
	return lookAndSettle(ctx, c, path, wasDeleted, func() error { return except(c.Delete(ctx, path, sdk.AnyVersion), sdk.CodeNoNode) })
}
