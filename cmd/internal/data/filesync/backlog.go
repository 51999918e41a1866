package filesync

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// Update has the parts of a mirror.Update that this package uses.
type Update struct {
	Version int64 // names the state after the changes in a Result
	Fresh   bool
	Changes []sdk.Change
	Hidden  func(ctx context.Context, path string) (bool, error) // must work in any goroutine

	Unreadable []string // the paths that the version lacks because the login may not read them, as far as they are known
}

// backlog merges whole updates. It keeps only the last change of each node.
type backlog struct {
	added chan struct{} // has capacity 1, and receives a value after add

	mu         sync.Mutex // guards the fields below
	version    int64
	fresh      bool
	hidden     func(context.Context, string) (bool, error)
	changes    map[string]sdk.Change
	unreadable []string
}

func (b *backlog) add(u Update) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if u.Fresh || b.changes == nil {
		b.fresh, b.changes = u.Fresh, map[string]sdk.Change{}
	}
	b.version, b.hidden, b.unreadable = u.Version, u.Hidden, u.Unreadable
	for _, c := range u.Changes {
		b.changes[c.Path] = c
	}
	select {
	case b.added <- struct{}{}:
	default:
	}
}

// take empties the backlog. The changes are in no particular order.
func (b *backlog) take() Update {
	b.mu.Lock()
	defer b.mu.Unlock()
	u := Update{b.version, b.fresh, slices.Collect(maps.Values(b.changes)), b.hidden, b.unreadable}
	b.changes, b.fresh = nil, false
	return u
}
