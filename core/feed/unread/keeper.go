package unread

import (
	"hash/maphash"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

// Folder is the name of the directory with the files, in the data directory.
const Folder = "unread"

// Config connects a Keeper to its server.
type Config struct {
	Disk  *blockfiles.Disk
	Bytes int64         // that a backlog keeps at least. A change counts as its path, its data and 128 bytes
	Age   time.Duration // after which changes are deleted; 0: never

	Changes *changelog.Log // without its files, the keeper has none either
	Store   *store.Store
	Started func() bool // reports whether the state has caught up with the log since the start

	ID     string // of this member
	Peers  question.Transport
	Logger *slog.Logger
}

// Keeper reads and keeps the changes of subscriptions. Many goroutines may use it at once.
type Keeper struct {
	cfg    Config
	folder *blockfiles.Folder
	seed   maphash.Seed  // for block.shown
	turns  chan struct{} // has a token for each reader that searches the change log; see viewInTurn

	mu       sync.Mutex         // guards all below, and the caches of the blocks
	backlogs map[string]backlog // by the digest of their selection
	suspects map[*block]bool    // a reader has failed to read them
	wanted   int64              // the change log wants to drop the changes up to this zxid
	released int64              // the backlogs have all that they need up to this zxid
	erased   int64              // no backlog gets the changes up to this zxid; see Load
}

// New returns a keeper without backlogs. The caller calls Load, and runs Run.
func New(cfg Config) *Keeper {
	folder := cfg.Disk.Folder(blockfiles.Kind{
		Name: Folder, Subject: "the store of unread changes",
		Damage: "a file of unread changes is damaged: the member fetches them from the other members, or the subscriber gets a gap",
	})
	return &Keeper{
		cfg: cfg, folder: folder, seed: maphash.MakeSeed(), turns: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1)),
		backlogs: map[string]backlog{}, suspects: map[*block]bool{},
	}
}

// Limit returns Config.Bytes.
func (k *Keeper) Limit() int64 { return k.cfg.Bytes }

// Health returns how the files are.
func (k *Keeper) Health() blockfiles.Health { return k.folder.Health() }

// need says from where on the subscriptions of one selection need changes.
type need struct {
	selection *subscriptions.Selection
	from      sdk.Position
}

// needsOf returns the needs of all subscriptions that are behind, by the digests of their selections.
func needsOf(s *fsm.State) map[string]need {
	needs := map[string]need{}
	for sub := range s.Subscriptions.All() {
		from, behind := sub.Unread()
		if !behind {
			continue
		}
		if other, found := needs[sub.Digest()]; !found || from.Before(other.from) {
			needs[sub.Digest()] = need{sub.Selection, from}
		}
	}
	return needs
}

// Release implements changelog.Config.Release. If subscriptions still need changes up to the zxid, it has Run copy them.
func (k *Keeper) Release(through int64) bool {
	k.mu.Lock()
	released := k.released >= through
	k.mu.Unlock()
	if released || k.reach(func(*fsm.State) int64 { return through }) {
		return true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.wanted < through {
		k.wanted = through
		k.folder.Wake()
	}
	return false
}

// Complete reports whether this member has all unread changes that any member has.
func (k *Keeper) Complete() bool { return !k.cfg.Changes.On() || k.reach(k.cfg.Changes.FactsAfter) }

// reach reports whether the backlogs have all that subscriptions need up to a zxid.
func (k *Keeper) reach(zxid func(*fsm.State) int64) bool {
	return store.Get(k.cfg.Store, func(s *fsm.State) bool {
		end := sdk.PositionAfter(zxid(s))
		k.mu.Lock()
		defer k.mu.Unlock()
		for digest, n := range needsOf(s) {
			if later(n.from, sdk.PositionAfter(k.erased)).Before(end) && k.backlogs[digest].end().Before(end) {
				return false
			}
		}
		return true
	})
}

func earlier(a, b sdk.Position) sdk.Position {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b sdk.Position) sdk.Position {
	if a.Before(b) {
		return b
	}
	return a
}
