// Package mirror keeps a copy of a subtree in memory: it reads a snapshot, applies the changes after it, and starts again
// when a change may be missing. [Keep] does that with one of these sources:
//
//	Host, HostAs         the host of a frontend
//	Client               sessions of the Go client
//	natsmirror.Source    a connection to NATS
//
// Keep calls its function in the caller's goroutine, and leaves no goroutine behind.
package mirror

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Update is one step of a copy. It leads to a state that the readable nodes have had, and never into a transaction.
type Update struct {
	// Fresh says that the copy has started again, as it does at first. Changes then creates every node that exists.
	// Drop all that you have derived from earlier updates, because nodes may have vanished without a change.
	Fresh bool
	// Changes are of the kinds Created, Changed and Deleted, in their order.
	Changes []sdk.Change
	// Nodes has the data of the whole copy after the changes, by path. Do not change it. The next update changes it, so
	// give other goroutines a clone.
	Nodes map[string][]byte
	// Zxid says that the copy shows the subtree as it was after this transaction.
	Zxid int64
	// AsOf returns the last time at which the server has confirmed this update as current. That time advances until the next
	// update, and stands still in an outage. Any goroutine may call AsOf. It returns the zero time if the source cannot tell.
	AsOf func() time.Time `json:"-"`
	// Version is a zxid up to which the copy has every change, or 0 without [Sessions.Versions]. Two copies of the same
	// nodes can have different versions. It never falls within a session.
	Version int64

	session *client.Client // of the source Client; otherwise nil
	zxid    int64          // the copy is at least as new as this zxid, and has had no node that was created later
}

// A Source sends a fresh update with the subtree at root, and then its changes. It returns when it cannot continue without
// a gap, and at the first error of send. It leaves Update.Nodes empty.
type Source func(ctx context.Context, root string, send func(Update) error) error

// The pause after a failure doubles from the first to the longest.
const firstPause, longestPause = 50 * time.Millisecond, 2 * time.Second

// Keep keeps a copy of the node at root and of all below it, and calls use after each step. The node need not exist.
// After a failure, Keep logs it with log/slog and starts again.
//
// It returns the error of ctx or of use, or one that another attempt would not mend: a bad path, a missing right, or a
// login that is wrong, missing or revoked.
func Keep(ctx context.Context, source Source, root string, use func(Update) error) error {
	if err := sdk.ValidatePath(root); err != nil {
		return err
	}
	var nodes map[string][]byte
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		var failed error
		began := time.Now()
		err := source(ctx, root, func(u Update) error {
			nodes = apply(nodes, u)
			u.Nodes = nodes
			if u.AsOf == nil {
				u.AsOf = func() time.Time { return time.Time{} }
			}
			failed = use(u)
			return failed
		})
		switch {
		case failed != nil:
			return failed
		case ctx.Err() != nil:
			return ctx.Err()
		case final(err):
			return err
		case time.Since(began) > longestPause:
			pause = firstPause
		}
		slog.Warn("the copy of a subtree is starting again", "root", root, "error", err)
		sleep.For(ctx, pause-rand.N(pause/2)) // copies that have failed together take turns
	}
}

// apply returns the nodes after an update.
func apply(nodes map[string][]byte, u Update) map[string][]byte {
	if u.Fresh {
		nodes = make(map[string][]byte, len(u.Changes))
	}
	for _, c := range u.Changes {
		if c.Kind == sdk.Deleted {
			delete(nodes, c.Path)
		} else {
			nodes[c.Path] = c.Data
		}
	}
	return nodes
}

// final reports whether another attempt would get the same error.
func final(err error) bool {
	return slices.ContainsFunc([]error{
		sdk.CodeNoAuth, sdk.CodeAuthFailed, sdk.CodeAuthRequired, sdk.ErrRevoked, sdk.CodeBadArguments, sdk.CodeUnimplemented,
	}, func(kind error) bool { return errors.Is(err, kind) })
}
