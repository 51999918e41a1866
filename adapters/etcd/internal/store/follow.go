package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
	"github.com/grove-coordination/grove/sdk"
)

// ErrStale is in the error of Follow if the mirror cannot be brought up to date. A new store can.
var ErrStale = errors.New("the keys must be loaded again")

const batchSize = 512 // transactions or nodes that the store asks for at once

// load returns a mirror with the keys of a snapshot and the history that the feed still has, and a feed that continues it.
func load(ctx context.Context, host sdk.Host, config Config) (*mirror.Mirror, sdk.Feed, error) {
	s, err := readSnapshot(ctx, host, config.Root)
	if err != nil {
		return nil, nil, err
	}
	past, err := readHistory(ctx, host, config.Root, s.zxid)
	if err != nil {
		return nil, nil, err
	}
	feed, err := host.Follow(ctx, sdk.Following{From: s.zxid, Paths: pattern(config.Root), Backpressure: true})
	if err != nil {
		return nil, nil, err
	}
	revisions := s.rewind(past)
	m := mirror.New(s.values, s.revision, config.MaxHistory)
	m.Apply(revisions, s.zxid)
	return m, feed, nil
}

func pattern(root sdk.KeyRoot) []string { return []string{string(root) + "/**"} }

// snapshot holds the keys at one revision.
type snapshot struct {
	root           sdk.KeyRoot
	read           []*mirror.Value          // in the server's order, which fills the mirror faster than that of a map
	rewound        map[string]*mirror.Value // replaces what was read; nil for a key that did not exist
	revision, zxid int64
}

// values yields the value of each key.
func (s *snapshot) values(yield func(*mirror.Value) bool) {
	for _, v := range s.read {
		if _, replaced := s.rewound[v.Key]; !replaced && !yield(v) {
			return
		}
	}
	for _, v := range s.rewound {
		if v != nil && !yield(v) {
			return
		}
	}
}

func readSnapshot(ctx context.Context, host sdk.Host, root sdk.KeyRoot) (*snapshot, error) {
	source, ok := host.(sdk.Snapshotter)
	if !ok {
		return nil, errors.New("the server offers no snapshots")
	}
	nodes, err := source.Snapshot(ctx, string(root))
	if err != nil {
		return nil, err
	}
	defer nodes.Close()
	s := &snapshot{root: root, rewound: map[string]*mirror.Value{}, zxid: nodes.Zxid()}
	for batch := make([]sdk.Change, batchSize); ; {
		n, err := nodes.Next(ctx, batch)
		for _, c := range batch[:n] {
			if c.Counted == nil {
				continue
			}
			s.revision = max(s.revision, c.Counted.Revision)
			if key, ok := root.Key(c.Path); ok && c.Counted.After.Writes > 0 {
				s.read = append(s.read, newValue(key, c.Data, c.Counted.After))
			}
		}
		switch {
		case errors.Is(err, io.EOF) && s.revision == 0:
			return nil, ErrRootDeleted
		case errors.Is(err, io.EOF):
			return s, nil
		case err != nil:
			return nil, err
		}
	}
}

// set gives an earlier value to the key of a node, or deletes the key.
func (s *snapshot) set(path string, data []byte, value sdk.Value) {
	if key, ok := s.root.Key(path); ok && value.Writes > 0 {
		v := newValue(key, data, value)
		s.rewound[v.Key] = v
	} else if ok {
		s.rewound[key] = nil
	}
}

// newValue returns a value with copies of the key and the data, which may be small parts of a large packet.
func newValue(key string, data []byte, value sdk.Value) *mirror.Value {
	return &mirror.Value{Key: strings.Clone(key), Data: slices.Clone(data), Value: value}
}

// readHistory returns the transactions below the root that the feed has in memory, up to a zxid.
func readHistory(ctx context.Context, host sdk.Host, root sdk.KeyRoot, until int64) ([]sdk.Transaction, error) {
	state, err := host.Status(ctx)
	if err != nil {
		return nil, err
	}
	for from := max(state.Floor, state.InMemory); ; {
		past, err := readFeed(ctx, host, sdk.Following{From: from, Paths: pattern(root), Details: true}, min(until, state.Last))
		compacted, ok := errors.AsType[*sdk.CompactedError](err)
		if !ok {
			return past, err
		}
		from = compacted.Floor
	}
}

func readFeed(ctx context.Context, host sdk.Host, want sdk.Following, until int64) (past []sdk.Transaction, err error) {
	if want.From >= until {
		return nil, nil
	}
	feed, err := host.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	defer feed.Close()
	for batch, reached := make([]sdk.Transaction, batchSize), want.From; reached < until; {
		n, err := feed.Next(ctx, batch)
		if err != nil {
			return nil, err
		}
		for _, t := range batch[:n] {
			if reached = t.Zxid; t.Zxid <= until && len(t.Changes) > 0 {
				past = append(past, t)
			}
		}
	}
	return past, nil
}

// rewind takes the snapshot back through the transactions before it, as long as they have consecutive revisions and all
// their previous values. It returns the revisions that lead forward again.
func (s *snapshot) rewind(past []sdk.Transaction) (revisions []mirror.Revision) {
	unknown := func(c sdk.Change) bool { return c.Counted != nil && c.Counted.Before.Writes > 0 && c.Previous == nil }
	for _, t := range slices.Backward(past) {
		r := revisionOf(s.root, &t)
		if createsOrDeletes(&t, s.root) || r.Number != 0 && r.Number != s.revision || slices.ContainsFunc(t.Changes, unknown) {
			break
		}
		if r.Number == 0 {
			continue
		}
		for _, c := range slices.Backward(t.Changes) {
			if c.Counted != nil && c.Counted.Before.Writes > 0 {
				s.set(c.Path, c.Previous.Data, c.Counted.Before)
			} else if c.Counted != nil {
				s.set(c.Path, nil, sdk.Value{})
			}
		}
		revisions, s.revision = append(revisions, r), r.Number-1
	}
	slices.Reverse(revisions)
	return revisions
}

func createsOrDeletes(t *sdk.Transaction, root sdk.KeyRoot) bool {
	return slices.ContainsFunc(t.Changes, func(c sdk.Change) bool {
		return c.Path == string(root) && (c.Kind == sdk.Created || c.Kind == sdk.Deleted)
	})
}

// revisionOf returns what a transaction has done to the keys. The number is 0 if it has changed no value. A ZooKeeper client
// can write a node several times in one transaction; then the last write counts.
func revisionOf(root sdk.KeyRoot, t *sdk.Transaction) mirror.Revision {
	r := mirror.Revision{Zxid: t.Zxid}
	var first map[string]int // the index of each key in r.Values
	var existed []bool
	if len(t.Changes) > 1 {
		first = make(map[string]int, len(t.Changes))
	}
	for i := range t.Changes {
		c := &t.Changes[i]
		if c.Counted == nil || c.Path == string(root) {
			continue
		}
		r.Number = c.Counted.Revision
		key, ok := root.Key(c.Path)
		if !ok {
			continue
		}
		v := newValue(key, c.Data, c.Counted.After)
		v.Modified = r.Number // also of a delete
		if at, again := first[key]; again {
			r.Values[at] = v
			continue
		}
		if first != nil {
			first[key] = len(r.Values)
		}
		r.Values, existed = append(r.Values, v), append(existed, c.Counted.Before.Writes > 0)
	}
	for i, v := range r.Values {
		if !existed[i] && !v.Exists() {
			r.Values[i] = nil
		}
	}
	r.Values = slices.DeleteFunc(r.Values, func(v *mirror.Value) bool { return v == nil })
	if len(r.Values) > 0 && !r.Values[0].Exists() && r.Values[0].Lease != 0 { // etcd deletes the keys of a lease in their order
		slices.SortFunc(r.Values, func(a, b *mirror.Value) int { return strings.Compare(a.Key, b.Key) })
		for _, v := range r.Values {
			v.Lease = 0
		}
	}
	return r
}

// Follow applies the feed to the mirror until ctx ends or the feed fails. It may be called once.
func (s *Store) Follow(ctx context.Context) error {
	defer s.Mirror.Freeze()
	var revisions []mirror.Revision
	for batch := make([]sdk.Transaction, batchSize); ; {
		n, err := s.feed.Next(ctx, batch)
		if errors.Is(err, sdk.ErrCompacted) {
			return fmt.Errorf("%w: %w", ErrStale, err)
		}
		if err != nil {
			return err
		}
		compacted, zxid := int64(0), int64(0)
		for i := range batch[:n] {
			t := &batch[i]
			if zxid = t.Zxid; createsOrDeletes(t, s.Root) {
				return fmt.Errorf("%w: %s was deleted", ErrStale, s.Root)
			}
			if r := revisionOf(s.Root, t); r.Number != 0 {
				revisions = append(revisions, r)
			}
			if shared := s.sharedOf(t); shared != nil {
				s.shared.Store(shared)
				compacted = max(compacted, shared.Compacted)
			}
		}
		s.Mirror.Apply(revisions, zxid)
		s.Mirror.Compact(compacted)
		clear(batch[:n])
		clear(revisions)
		revisions = revisions[:0]
	}
}

// sharedOf returns what a transaction has stored in the root, or nil.
func (s *Store) sharedOf(t *sdk.Transaction) (shared *Shared) {
	for i := range t.Changes {
		if c := &t.Changes[i]; c.Kind == sdk.Changed && c.Path == string(s.Root) {
			shared = new(s.parseShared(c.Data))
		}
	}
	return shared
}
