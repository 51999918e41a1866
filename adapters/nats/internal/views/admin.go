package views

import (
	"context"
	"errors"
	"sync"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk"
)

var errAdminChanged = errors.New("the account has become an administrator, or is none any more")

// mayReadShared reports whether a login that may read the root may also read the data of the shared stream and the bucket.
// The view ends when that changes.
func (w *view) mayReadShared(server *embedded.Server) (bool, error) {
	if !w.SharesPrivate || server.IsOpen() {
		return true, nil
	}
	admin, stop, err := watchAdmin(w.life, w.host, w.end)
	if err == nil {
		w.stops = append(w.stops, stop)
	}
	return admin, err
}

// watchAdmin reports whether the login of a host is an administrator. It calls end as soon as that changes or is unknown,
// in a goroutine that ends with ctx. Call stop after that.
//
// It keeps a session, which the host ends when the login gains or loses that role.
func watchAdmin(ctx context.Context, host sdk.Host, end func(error)) (admin bool, stop func(), err error) {
	sessions := sdk.NewReopeningCaller(host, sdk.Login{})
	admin, outdated, err := isAdmin(ctx, sessions)
	if err != nil {
		sessions.Close()
		return false, nil, err
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-outdated:
			case <-ctx.Done():
				return
			}
			now, next, err := isAdmin(ctx, sessions)
			if outdated = next; err == nil && now != admin {
				err = errAdminChanged
			}
			if err != nil {
				end(err)
				return
			}
		}
	})
	return admin, func() { running.Wait(); sessions.Close() }, nil
}

// isAdmin reports whether the current session is a superuser's. The answer holds until the channel is closed.
func isAdmin(ctx context.Context, sessions *sdk.ReopeningCaller) (admin bool, outdated <-chan struct{}, err error) {
	session, err := sessions.Current(ctx)
	if err != nil {
		return false, nil, err
	}
	result, err := session.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	return sdk.IsSuper(result.Who), session.Done(), err
}
