package spaces

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const retryDelay = time.Second // after the host has not told its spaces

// Whenever calls start with the rights of a client without a login, which leave out the spaces. Whenever they change, it
// stops what has started and calls start again, in a goroutine that ends with ctx or stop.
func Whenever(ctx context.Context, host sdk.Host, start func(anonymous sdk.Rights) (stop func())) (stop func()) {
	known, _ := host.AwaitRights(ctx, nil, 0) // after an error the goroutine asks again
	stopPart := start(known)
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			rights, err := host.AwaitRights(ctx, nil, known.Version)
			switch {
			case ctx.Err() != nil:
				return
			case err == nil:
				stopPart()
				known, stopPart = rights, start(rights)
			default:
				select {
				case <-time.After(retryDelay):
				case <-ctx.Done():
				}
			}
		}
	}()
	return func() { cancel(); <-done; stopPart() }
}
