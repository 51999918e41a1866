package core

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const (
	maxSnapshots       = 8               // at a time
	maxStreamSnapshots = 4               // for the streams of accounts and of tokens, besides those
	maxSnapshotsAs     = 4               // for clients, which must not take the places of NATS
	maxUserSnapshots   = 2               // of those for clients
	snapshotTime       = 2 * time.Minute // after which the server closes one for a client, or another that nobody reads
)

// Snapshot implements sdk.Host. As long as it is open the tree keeps aside what is written and what is deleted, so
// there are few at a time, and none without a reader.
func (n *Node) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	return n.subtrees.show(n.logins.newReader([]sdk.Identity{sdk.Super}), path, &n.subtrees.whole)
}

// SnapshotAs implements sdk.Host.
func (n *Node) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	if err := n.mayAnswer(ctx, needRecentData); err != nil {
		return nil, err
	}
	isFrontend := func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeFrontend }
	ofFrontend := slices.ContainsFunc(who, isFrontend)
	who = slices.DeleteFunc(slices.Clone(who), isFrontend)
	if !n.logins.revocations.Holds(who) {
		return nil, sdk.ErrRevoked
	}
	pool := &n.subtrees.filtered
	if ofFrontend || accounts.IsStream(who) {
		pool = &n.subtrees.streams
	}
	return n.subtrees.show(n.logins.newReader(who), path, pool)
}

// show opens a snapshot of what some identities may read at and below a path.
func (all *subtrees) show(login *readerLogin, path string, from *snapshotPool) (sdk.Snapshot, error) {
	if err := sdk.ValidatePath(path); err != nil {
		return nil, fmt.Errorf("snapshot of %q: %w", path, err)
	}
	var user string
	if from == &all.filtered {
		user = access.UserOf(login.given)
	}
	s, err := all.capture(path, user, from)
	if err != nil {
		return nil, fmt.Errorf("snapshot of %s: %w", path, err)
	}
	s.login = login
	return s, nil
}

// subtrees holds the snapshots that are open.
type subtrees struct {
	store *store.Store

	// The lock of the state guards all below.
	open            map[*subtree]struct{}
	whole, filtered snapshotPool // for Snapshot and for SnapshotAs
	streams         snapshotPool // for SnapshotAs with the identities of a stream or of a frontend
}

// snapshotPool counts the open snapshots that share a limit.
type snapshotPool struct{ used, limit int }

func newSubtrees(s *store.Store) *subtrees {
	return &subtrees{
		store: s, open: make(map[*subtree]struct{}),
		whole: snapshotPool{limit: maxSnapshots}, filtered: snapshotPool{limit: maxSnapshotsAs},
		streams: snapshotPool{limit: maxStreamSnapshots},
	}
}

// capture opens a snapshot of the subtree at a path. It counts against a user, unless that is "".
func (all *subtrees) capture(path, user string, from *snapshotPool) (s *subtree, err error) {
	all.store.Update(func(m *fsm.Machine) {
		switch {
		case m.Migration.Phase == fsm.PhaseCopying:
			err = fsm.ErrCopying
		case all.byUser()[user] >= maxUserSnapshots:
			err = fmt.Errorf("the user %s has %d snapshots open, which is its limit: try again later", user, maxUserSnapshots)
		case from.used >= from.limit:
			err = fmt.Errorf("%d other snapshots are open, which is the limit: try again later", from.limit)
		default:
			s = &subtree{all: all, pool: from, user: user, image: m.Tree.Capture(), zxid: m.Zxid}
			s.until.Store(new(time.Now().Add(snapshotTime)))
			all.open[s] = struct{}{}
			from.used++
		}
	})
	if err == nil {
		_, lock := all.store.Shared()
		s.walk = s.image.Walk(path, lock.RLocker())
	}
	return s, err
}

// byUser counts the open snapshots of each user. The caller holds the state.
func (all *subtrees) byUser() map[string]int64 {
	counts := map[string]int64{}
	for s := range all.open {
		if s.user != "" {
			counts[s.user]++
		}
	}
	return counts
}

// uses returns the open snapshots of each user.
func (all *subtrees) uses() (uses []usage.Use) {
	all.store.View(func(*fsm.State) {
		for user, count := range all.byUser() {
			uses = append(uses, usage.Use{Resource: usage.Snapshots, User: user, Amount: count, Limit: maxUserSnapshots})
		}
	})
	return uses
}

// takeBack ends the snapshots whose time is over.
func (all *subtrees) takeBack(now time.Time) {
	for _, s := range store.Get(all.store, func(*fsm.State) []*subtree { return slices.Collect(maps.Keys(all.open)) }) {
		if now.After(*s.until.Load()) {
			_ = s.Close() // never fails
		}
	}
}

// subtree is a part of the tree as it was at one zxid.
type subtree struct {
	all   *subtrees
	pool  *snapshotPool
	user  string
	zxid  int64
	until atomic.Pointer[time.Time]

	mu    sync.Mutex   // guards all below; taken before the state
	login *readerLogin // it shows only what this may read
	image *tree.Image
	walk  *tree.Walk // nil when closed
	batch []tree.Node
}

// Zxid implements sdk.Snapshot.
func (s *subtree) Zxid() int64 { return s.zxid }

// errSnapshotOver is what is given of a snapshot that was closed, by its reader or because its time was over.
var errSnapshotOver = fmt.Errorf("the snapshot is closed: its reader closed it, or needed more than %v", snapshotTime)

// Next implements sdk.Snapshot. What the feed leaves out is left out here too.
func (s *subtree) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cap(s.batch) < len(dst) {
		s.batch = make([]tree.Node, len(dst))
	}
	for s.walk != nil {
		if s.pool != &s.all.filtered {
			s.until.Store(new(time.Now().Add(snapshotTime)))
		}
		got := s.walk.Next(s.batch[:len(dst)])
		switch {
		case ctx.Err() != nil:
			return 0, ctx.Err()
		case got == 0:
			return 0, io.EOF
		}
		var kept int
		var err error
		if s.all.store.View(func(state *fsm.State) { kept, err = s.keep(state, s.batch[:got], dst) }); kept > 0 || err != nil {
			return kept, err
		}
	}
	return 0, errSnapshotOver
}

// keep puts into dst what the feed would tell of. The caller holds the state.
func (s *subtree) keep(state *fsm.State, nodes []tree.Node, dst []sdk.Change) (kept int, err error) {
	defer clear(nodes) // the buffer must not keep data alive
	if err := s.login.refresh(state); err != nil {
		return 0, err
	}
	who := s.login.who
	for i := range nodes {
		node := &nodes[i]
		if feed.Skip(node.Path) || !state.Accounts.Permits(node.ACL, who, node.Path, sdk.PermRead) ||
			state.Accounts.WasInSpace(node.Path, s.zxid+1) && !sdk.IsSuper(who) {
			continue
		}
		inSpace := state.InSpace(node.Path, s.zxid+1)
		dst[kept] = sdk.Change{
			Kind: sdk.Created, Path: node.Path, Data: node.Data, Version: node.Stat.Version, Owner: node.Stat.EphemeralOwner,
			Private: fsm.IsPrivate(node.ACL) || inSpace, InSpace: inSpace, Counted: node.Counted,
		}
		kept++
	}
	return kept, nil
}

// Close implements sdk.Snapshot.
func (s *subtree) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.walk = nil
	s.all.store.Update(func(*fsm.Machine) {
		s.image.Release()
		if _, open := s.all.open[s]; open {
			delete(s.all.open, s)
			s.pool.used--
		}
	})
	return nil
}
