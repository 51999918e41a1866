package subtree

import (
	"errors"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// ExceedsLimit reports whether the server has surely not applied a transaction, for a cause that smaller ones may avoid.
func (c *Cluster) ExceedsLimit(err error) bool {
	if refusal, ok := errors.AsType[*sdk.Refusal](err); ok && admit.ExceedsLimit(refusal.Reason) {
		return true
	}
	// Grove answers so if the nodes that a rule reads keep changing. Other servers may apply such a write later.
	gaveUp := c.kinds && errors.Is(err, sdk.CodeOperationTimeout) && !errors.Is(err, client.ErrUnknownOutcome)
	return gaveUp || errors.Is(err, sdk.CodeTooLarge)
}
