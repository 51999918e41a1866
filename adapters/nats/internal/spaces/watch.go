package spaces

import (
	"context"
	"errors"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const retryDelay = time.Second // after the host has not told its spaces

// Whenever calls start with the roots of the spaces. Whenever they change, it stops what has started and calls start again,
// in a goroutine that ends with ctx or stop. A host without accounts has no spaces.
func Whenever(ctx context.Context, host sdk.Host, start func(roots []string) (stop func())) (stop func()) {
	accounts := sdk.Complete(host)
	known, _ := accounts.AwaitRights(ctx, nil, 0) // after an error the goroutine asks again
	stopPart := start(rootsIn(known))
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			rights, err := accounts.AwaitRights(ctx, nil, known.Version)
			switch {
			case ctx.Err() != nil, errors.Is(err, sdk.CodeUnimplemented):
				return
			case err == nil:
				stopPart()
				known, stopPart = rights, start(rootsIn(rights))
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

// Roots returns the roots of the spaces that the host has now.
func Roots(ctx context.Context, host sdk.Host) ([]string, error) {
	rights, err := sdk.Complete(host).AwaitRights(ctx, nil, 0)
	if errors.Is(err, sdk.CodeUnimplemented) {
		return nil, nil
	}
	return rootsIn(rights), err
}

// rootsIn returns the spaces, which are the subtrees where a client without a login has no right.
func rootsIn(anonymous sdk.Rights) (roots []string) {
	for _, subtree := range anonymous.Subtrees {
		if subtree.Perms == 0 {
			roots = append(roots, subtree.Path)
		}
	}
	return roots
}
