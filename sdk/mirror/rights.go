package mirror

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

var errRights = errors.New("the client's rights have changed, which may hide or reveal nodes")

// untilRightsChange returns a source that ends when roles allow a client something else. Unlike
// sdk.Following.RightsAfter, it also works in a plugin of a server up to release 0.6.0.
func untilRightsChange(accounts sdk.Authenticator, who []sdk.Identity, source Source) Source {
	return func(ctx context.Context, root string, send func(Update) error) error {
		rights, err := accounts.AwaitRights(ctx, who, 0) // before the snapshot, so that no later change is missed
		if errors.Is(err, sdk.CodeUnimplemented) {
			return source(ctx, root, send) // a server without roles
		}
		if err != nil {
			return err
		}
		var waiting sync.WaitGroup
		defer waiting.Wait()
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		waiting.Go(func() {
			_, err := accounts.AwaitRights(ctx, who, rights.Version)
			end(cmp.Or(err, errRights))
		})
		if err = source(ctx, root, send); final(err) {
			return err
		}
		return cmp.Or(context.Cause(ctx), err)
	}
}
