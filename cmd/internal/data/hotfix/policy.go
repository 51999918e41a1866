package hotfix

import (
	"context"
	"errors"
	"slices"

	stored "github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// policyState says whether a node has a history.
type policyState int

const (
	policyUnknown policyState = iota // the login may not read the nearest policy
	policyOn
	policyOff
)

// policyOf reads the nearest policy at or above a path.
func policyOf(ctx context.Context, c history.Client, path string) (policyState, error) {
	for {
		node, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: stored.PolicyPath(path)})
		if errors.Is(err, sdk.CodeNoAuth) {
			return policyUnknown, nil
		} else if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return policyUnknown, err
		}
		policy, wrong := stored.ParsePolicy(node.Data)
		switch {
		case wrong == nil && policy.Keep > 0:
			return policyOn, nil
		case wrong == nil, path == "/":
			return policyOff, nil
		}
		path, _ = sdk.SplitPath(path)
	}
}

// isOffBelow reports whether no node of a subtree has a history, as far as the login can be sure of that.
func isOffBelow(ctx context.Context, c history.Client, root string) (bool, error) {
	listed, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren2, Path: stored.PoliciesRoot})
	switch {
	case errors.Is(err, sdk.CodeNoNode):
		return true, nil
	case errors.Is(err, sdk.CodeNoAuth):
		return false, nil
	case err != nil:
		return false, err
	}
	isBelow := func(name string) bool {
		path, err := stored.Path(name)
		return err == nil && path != root && sdk.Below(path, root)
	}
	if slices.ContainsFunc(listed.Children, isBelow) {
		return false, nil
	}
	state, err := policyOf(ctx, c, root)
	return state == policyOff, err
}
