package lock

import (
	"context"
	"errors"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Holder is the first contender for a lock. The zero value says that the lock is free.
type Holder struct {
	Node    string
	Token   int64
	Lease   int64 // 0 for a client with a session
	Data    []byte
	Waiting int // contenders behind it
}

// Read returns the holder of the lock at a path, after every write that is committed by now.
func Read(ctx context.Context, s Session, path string) (Holder, error) {
	return readHolder(ctx, s, path, func(ctx context.Context, kind sdk.OpKind, path string) (sdk.Result, error) {
		return ask(ctx, s, sdk.Op{Kind: kind, Path: path})
	})
}

// Observe calls tell with the holder now, whenever the queue or the holder's data may have changed, and after each pause in
// which nothing has. It returns the first error.
func Observe(ctx context.Context, s Session, path string, pause time.Duration, tell func(Holder) error) error {
	for {
		if err := observeOnce(ctx, s, path, pause, tell); err != nil {
			return err
		}
	}
}

func observeOnce(ctx context.Context, s Session, path string, pause time.Duration, tell func(Holder) error) error {
	alarm := newAlarm(s)
	defer alarm.stop()
	if _, err := alarm.read(ctx, sdk.OpExists, path); err != nil && !errors.Is(err, sdk.CodeNoNode) { // the lock may not exist yet
		return err
	}
	holder, err := readHolder(ctx, s, path, alarm.read)
	if err != nil {
		return err
	}
	if err := tell(holder); err != nil {
		return err
	}
	select {
	case <-alarm.rung:
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// readHolder finds the holder with a function that reads a node.
func readHolder(ctx context.Context, s Session, path string, read func(context.Context, sdk.OpKind, string) (sdk.Result, error)) (Holder, error) {
	if err := catchUp(ctx, s); err != nil {
		return Holder{}, err
	}
	for {
		queue, err := read(ctx, sdk.OpGetChildren, path)
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return Holder{}, err
		}
		places := placesOf(queue.Children)
		if len(places) == 0 {
			return Holder{}, nil
		}
		h := Holder{Node: sdk.JoinPath(path, places[0].name)}
		node, err := read(ctx, sdk.OpGetNode, h.Node)
		if errors.Is(err, sdk.CodeNoNode) {
			continue
		}
		if err != nil {
			return Holder{}, err
		}
		h.Token, h.Lease, h.Data = node.Stat.Czxid, node.Attributes.Lease, node.Data
		for i := 1; i < len(places); i++ {
			if places[i].id != places[i-1].id {
				h.Waiting++
			}
		}
		return h, nil
	}
}
