package login

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// IsEndedToken reports whether a secret has the form of a token, and logs in to nothing. It counts no failed login, so ask
// only for a client that has logged in before.
func (c *Checker) IsEndedToken(ctx context.Context, given sdk.Credentials) bool {
	if !isToken(&given) {
		return false
	}
	_, _, err := c.check(ctx, &given, true)
	return errors.Is(err, sdk.ErrWrongLogin)
}
