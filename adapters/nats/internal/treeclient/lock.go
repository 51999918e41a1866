package treeclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// errLockLost ends the work under a lock whose node is gone, or may be gone.
var errLockLost = errors.New("this server is no longer the publisher")

// Lock waits until this adapter has created the ephemeral node at path, with the id of its server as data. While another
// adapter has the node, Lock calls waiting with that one's id, unless waiting is nil.
//
// The context that Lock returns ends when the lock is lost. Unlock deletes the node.
func Lock(ctx context.Context, host sdk.Host, path string, waiting func(owner string)) (held context.Context, unlock func(), err error) {
	s, err := Open(ctx, host)
	if err != nil {
		return nil, nil, err
	}
	status, err := host.Status(ctx)
	if err == nil {
		err = s.acquire(ctx, path, status.NodeID, waiting)
	}
	if err != nil {
		s.Close(ctx)
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	held, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() { // ends with held, with the node, or with the session
		defer close(done)
		cancel(errors.Join(errLockLost, s.AwaitEvent(held)))
	}()
	return held, func() { cancel(nil); <-done; s.Close(ctx) }, nil
}

// acquire returns when the session has created the node and watches it.
func (s *Session) acquire(ctx context.Context, path, id string, waiting func(owner string)) error {
	for {
		replies, err := s.CallAll(ctx,
			sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte(id), Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()},
			sdk.Op{Kind: sdk.OpGetData, Path: path, Watch: true})
		if err != nil {
			return err
		}
		switch created, read := replies[0].Code, replies[1]; {
		case created == sdk.CodeNoNode:
			err = s.CreateParents(ctx, path)
		case created == sdk.OK && read.Code == sdk.OK:
			return nil
		case created == sdk.CodeNodeExists && read.Code == sdk.OK && read.Result.Stat.EphemeralOwner == 0:
			err = s.deleteSubtree(ctx, path) // no adapter has created it, and it would never go away
		case created == sdk.CodeNodeExists && read.Code == sdk.OK:
			if waiting != nil {
				waiting(string(read.Result.Data))
			}
			err = s.AwaitEvent(ctx)
		case created != sdk.OK && created != sdk.CodeNodeExists:
			err = created
		case read.Code != sdk.CodeNoNode: // NoNode means that the node was just deleted, so the loop tries again
			err = read.Code
		}
		if err != nil {
			return err
		}
	}
}

// AwaitEvent waits for the next event of a watch. It returns an error if the session or ctx ends first.
func (s *Session) AwaitEvent(ctx context.Context) error {
	select {
	case <-s.Events():
		return nil
	case <-s.Done():
		return s.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
