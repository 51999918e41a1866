package history

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// noChangesError is an [ErrNoHistory] without the advice to turn the history on.
type noChangesError string

// Error implements error.
func (e noChangesError) Error() string { return string(e) }

// Unwrap returns ErrNoHistory.
func (noChangesError) Unwrap() error { return ErrNoHistory }

const (
	errUnchanged     noChangesError = "the history is on, but keeps no change of this node"
	errUnknownPolicy noChangesError = "the history keeps no change of this node"
)

// maxPolicyLookups limits the requests of whyNoHistory for a deep path.
const maxPolicyLookups = 64

// whyNoHistory returns the error for a node without changes. It reads the nearest policy, as far as the client may.
func whyNoHistory(ctx context.Context, c Client, path string) error {
	if sdk.Below(path, sdk.GroveRoot+"/history") {
		return errUnknownPolicy // no policy applies there
	}
	for range maxPolicyLookups {
		stored, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: sdk.GroveRoot + "/history/on/" + escaper.Replace(path)})
		var policy struct{ Keep int }
		switch {
		case errors.Is(err, sdk.CodeNoNode) && (path == "/" || path == sdk.GroveRoot): // a policy for / leaves out /grove
			return ErrNoHistory
		case errors.Is(err, sdk.CodeNoNode):
			path, _ = sdk.SplitPath(path)
		case err != nil || json.Unmarshal(stored.Data, &policy) != nil:
			return errUnknownPolicy
		case policy.Keep > 0:
			return errUnchanged
		default:
			return ErrNoHistory
		}
	}
	return errUnknownPolicy
}
