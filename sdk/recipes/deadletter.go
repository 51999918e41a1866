package recipes

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Letter is an entry of a queue that was given out too often.
type Letter struct {
	Name string
	Data []byte
}

// bury makes an entry a dead letter. The caller has the lease on it.
func (q *Queue) bury(ctx context.Context, lease *owner, name string, data []byte, count int32) error {
	err := createFolder(ctx, q.Client, q.Path+"/dead", nil, q.ACL)
	if err != nil {
		return err
	}
	err = q.finish(ctx, lease, name, count, q.create("dead", name, data))
	if errors.Is(err, ErrLost) {
		return nil // another worker sees to it
	}
	return err
}

func (q *Queue) create(kind, name string, data []byte) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: q.node(kind, name), Data: data, ACL: q.ACL}
}

// DeadLetters are the entries that were given out too often, sorted by name.
func (q *Queue) DeadLetters(ctx context.Context) ([]Letter, error) {
	names, _, err := q.Client.Children(ctx, q.Path+"/dead")
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	slices.Sort(names)
	var letters []Letter
	for _, name := range names {
		data, _, err := q.Client.Get(ctx, q.node("dead", name))
		if errors.Is(err, sdk.CodeNoNode) {
			continue
		}
		if err != nil {
			return nil, err
		}
		letters = append(letters, Letter{name, data})
	}
	return letters, err
}

// Revive puts a dead letter back into the queue, with its old name and place, and counts its attempts anew.
// If the reply is lost and the entry has left the queue again, the error wraps client.ErrUnknownOutcome.
func (q *Queue) Revive(ctx context.Context, letter Letter) error {
	return lookAndSettle(ctx, q.Client, q.node("entries", letter.Name), hasData(letter.Data), func() error {
		return multi(ctx, q.Client,
			sdk.Op{Kind: sdk.OpDelete, Path: q.node("dead", letter.Name), Version: sdk.AnyVersion},
			q.create("entries", letter.Name, letter.Data))
	})
}
