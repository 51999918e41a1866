package subtree

import (
	"errors"
	"regexp"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// limitReasons matches the reasons of a server for a write that is too much at once. They have the same code as the
// verdict of a rule, so only the text tells them apart.
var limitReasons = regexp.MustCompile(strings.Join([]string{
	`^the rule reads more than \d+ nodes for this write`,
	`: write less at once, or raise the rule's fuel$`,
	`^the transaction is too large for the rule: split it`,
	`^validator failed: .*(fuel exhausted|write is too large for the module|perhaps for lack of memory)`,
	`^the history of so many deletes does not fit the memory`,
}, "|"))

// exceedsLimit reports whether the server has surely not applied a transaction, for a cause that smaller ones may avoid.
func (c *Cluster) exceedsLimit(err error) bool {
	if refusal, ok := errors.AsType[*sdk.Refusal](err); ok && limitReasons.MatchString(refusal.Reason) {
		return true
	}
	// Grove answers so if the nodes that a rule reads keep changing. Other servers may apply such a write later.
	gaveUp := c.kinds && errors.Is(err, sdk.CodeOperationTimeout) && !errors.Is(err, client.ErrUnknownOutcome)
	return gaveUp || errors.Is(err, sdk.CodeTooLarge)
}
