package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// Hidden reports whether Nodes lacks a path because the login may not read it. It returns false for a node that is known to
// be deleted. A copy reports both cases as a change of the kind Deleted. The deletion of a hidden node causes no update.
//
// Hidden sends at most two requests, and waits while there is no connection. It fails when the update's session has ended.
// With another source than [Client] or [Sessions.Source], the error wraps [errors.ErrUnsupported].
func (u Update) Hidden(ctx context.Context, path string) (bool, error) {
	if u.session == nil {
		return false, fmt.Errorf("only the source mirror.Client can tell hidden nodes from deleted nodes: %w", errors.ErrUnsupported)
	}
	if _, ok := u.Nodes[path]; ok {
		return false, nil
	}
	stat, exists, err := u.session.Exists(ctx, path)
	if errors.Is(err, sdk.CodeNoAuth) {
		return true, nil
	}
	if err != nil || !exists {
		return false, err
	}
	if stat.Czxid <= u.zxid { // the node existed at the time of the update, even if the right has returned since
		return true, nil
	}
	_, _, err = u.session.Children(ctx, path) // unlike exists, this always needs the right to read
	if errors.Is(err, sdk.CodeNoAuth) {
		return true, nil
	}
	if errors.Is(err, sdk.CodeNoNode) {
		return false, nil
	}
	return false, err
}
