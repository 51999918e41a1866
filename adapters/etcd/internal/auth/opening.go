package auth

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errLoginDue ends a stream that is older than the logins. After Unavailable, clients log in and open it again.
var errLoginDue = status.Error(codes.Unavailable, "etcdserver: authentication has been enabled; authenticate, and open the stream again")

// Opening remembers whether a stream began while the keys needed no login. Until then Authenticate gives no token, so the
// client of such a stream may have a password and the right to go on. etcd lets all these streams go on unchecked.
type Opening struct {
	guard *Guard
	early bool
}

// Opening returns that of a stream that the caller begins now.
func (c *Caller) Opening() Opening {
	return Opening{guard: c.guard, early: !c.byToken && !c.guard.anonymous.Rights().Limited()}
}

// LoginDue returns the error that ends the stream in place of a denial, or nil if the denial is final.
func (o Opening) LoginDue(ctx context.Context) error {
	if !o.early {
		return nil
	}
	if err := o.guard.anonymous.CatchUp(ctx); err != nil || !o.guard.anonymous.Rights().Limited() {
		return err
	}
	return errLoginDue
}
