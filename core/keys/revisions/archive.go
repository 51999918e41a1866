package revisions

import (
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

const (
	minBlock = 4 << 10   // the size at which a block is full, with a small Config.Bytes
	maxBlock = 512 << 10 // and with a large one
	// maxBacklog limits the events of a root that wait for the disk, in blocks.
	maxBacklog = 256
)

// Config connects an Archive to its server.
type Config struct {
	ID    string           // of this member
	Disk  *blockfiles.Disk // gets the folder with the files
	Bytes int64            // that the files of the blocks may take; those of the index may take as much again

	Capacity int64 // the bytes of data for which the server has memory; 0: no limit

	Started time.Time // by the clock that stamps the log entries
	Store   *store.Store
	Peers   question.Transport
	Logger  *slog.Logger
}

// Archive holds the earlier revisions of all roots. Many goroutines may use it at once.
type Archive struct {
	cfg       Config
	folder    *blockfiles.Folder
	blockSize int
	lacking   chan struct{} // of capacity one: the fetcher has work
	unindexed chan struct{} // of capacity one: the indexer may have work
	writer    chan *writer  // of capacity one: a goroutine takes it out to change the files
	work      work

	mu        sync.Mutex                 // guards all below
	window    *feed.Window               // of the state
	roots     map[sdk.KeyRoot]*history   // those that have or had a retention in the state with that window
	ignored   map[sdk.KeyRoot]int64      // the other roots, with the mzxid of their data
	found     []*block                   // from Load until the first state
	torn      []tornFile                 // likewise
	trash     []string                   // the names of the files to delete
	changed   chan struct{}              // closed when the fetcher has news for the readers that wait
	recent    [blockfiles.MaxReads]*page // keeps the last used pages from the garbage collector for a moment
	pasts     []*past                    // that no reader uses now, the last used at the end
	indexRoom int64                      // the bytes that the files of the indexes may take; 0 until the writer has measured
	limit     int64                      // of the weight of all blocks: Config.Bytes, or less on a small disk
	dropped   uint64                     // see Health
	crowded   bool                       // a quarter of maxBacklog is reached
	changes   []sdk.Change
	previous  []sdk.Previous // buffers of Record
}

// work counts what scans and cursors have looked at, for the tests of cost.
type work struct{ events, blocks, leaves atomic.Int64 }

// Health says how the files are, and what has happened to them since the start.
type Health struct {
	blockfiles.Health
	Bytes   int64  // on disk, with the index
	Dropped uint64 // the revisions that no client had compacted, and that were dropped for lack of room
}

// New returns an archive without revisions. The caller calls Load, runs Run and Fetch, and calls Record and AfterBatch.
func New(cfg Config) *Archive {
	folder := cfg.Disk.Folder(blockfiles.Kind{
		Name: folderName, Subject: "earlier revisions of keys",
		Damage: "a file with earlier revisions of keys is damaged: they count as compacted unless another member has them",
	})
	k := &Archive{
		cfg: cfg, folder: folder, limit: cfg.Bytes, blockSize: int(min(max(cfg.Bytes/64, minBlock), maxBlock)),
		lacking: make(chan struct{}, 1), writer: make(chan *writer, 1), changed: make(chan struct{}),
		roots: make(map[sdk.KeyRoot]*history), ignored: make(map[sdk.KeyRoot]int64), unindexed: make(chan struct{}, 1),
	}
	k.writer <- &writer{Archive: k, room: math.MaxInt64}
	return k
}

// Health returns how the files are.
func (k *Archive) Health() Health {
	k.mu.Lock()
	defer k.mu.Unlock()
	report := Health{Health: k.folder.Health(), Bytes: k.indexBytes(), Dropped: k.dropped}
	for _, h := range k.roots {
		for _, b := range h.blocks {
			report.Bytes += b.size
		}
	}
	return report
}

// maxReused limits the changes for which Record keeps its buffers.
const maxReused = 1024

// Record adds the events of a transaction. The caller holds the write lock of the state.
func (k *Archive) Record(s *fsm.State, effects []tree.Effect) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.adopt(s)
	changes, previous := k.changes, slices.Grow(k.previous, len(effects))[:len(effects)]
	for i := range effects {
		if e := &effects[i]; e.Counted != nil {
			changes, previous[i].Data = append(changes, e.Change), e.Before.Data
			changes[len(changes)-1].Previous = &previous[i]
		}
	}
	for path := range tree.CountedRoots(s.Tree) {
		root := sdk.KeyRoot(path)
		if many := tree.KeyEffects(effects, root); many != nil {
			(&largeRevision{archive: k, state: s, root: root}).record(many)
		} else if revision, events := root.Events(&sdk.Transaction{Changes: changes}); len(events) > 1 && previousBytes(events) > 2*largeBacklog {
			if large := (largeRevision{archive: k, state: s, root: root}); large.begin(revision) {
				large.add(events)
				large.addPart(true)
			}
		} else if revision > 0 {
			k.follow(s, root, revision-1) // the root may be new in this batch
			if h := k.roots[root]; h != nil && h.revision < revision && h.add(revision, s.Zxid, events, k.blockSize) {
				k.limitBacklog(h, s.Time)
			}
		}
	}
	if len(effects) <= maxReused {
		clear(changes)
		clear(previous)
		k.changes, k.previous = changes[:0], previous[:0]
	}
}

// skipTo notes that a restore or a copy has raised the counter of a root. Clients may know the skipped revisions from a
// history that this one has replaced, so all earlier ones count as compacted. The caller holds mu.
func (k *Archive) skipTo(h *history, revision int64) {
	if revision > h.revision {
		h.revision, h.base = revision, revision
		k.arrange(h)
	}
}

// limitBacklog wakes the writer, and drops the blocks that wait for it if they are too many. The caller holds mu.
func (k *Archive) limitBacklog(h *history, entryTime int64) {
	k.folder.Wake()
	blocks, size := h.backlog(k.blockSize)
	k.crowded = size >= maxBacklog/4*k.blockSize
	if size <= maxBacklog*k.blockSize || k.replays(entryTime) {
		return
	}
	k.cfg.Logger.Error("earlier revisions of keys were not written to disk in time: only another member can have them", "until", h.revision)
	k.dropped += uint64(h.revision - blocks[0].after.revision)
	for _, b := range blocks {
		b.gone = true
	}
	k.arrange(h)
}

// arrange brings the blocks of a history in order after a change, and wakes all whom that concerns. The caller holds mu.
func (k *Archive) arrange(h *history) {
	k.discard(h.arrange())
	k.dropSummaries(h, func(s *summary) bool { return !h.serves(s.after) })
	k.wakeIndexer()
	if h.incomplete() {
		select {
		case k.lacking <- struct{}{}:
		default:
		}
	} else {
		h.failures = 0
	}
	close(k.changed)
	k.changed = make(chan struct{})
}

// discard has the writer delete the files of blocks that no history has. The caller holds mu.
func (k *Archive) discard(blocks []*block) {
	for _, b := range blocks {
		b.gone, b.page = true, nil
		if b.size > 0 {
			k.trash = append(k.trash, b.name())
			k.folder.Wake()
		}
	}
}

// AfterBatch follows the roots and their compactions, and notices a new state. It does no I/O. The caller holds the write
// lock of the state.
func (k *Archive) AfterBatch(s *fsm.State) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.adopt(s)
	known := len(k.roots) + len(k.ignored)
	for path, revision := range tree.CountedRoots(s.Tree) {
		root := sdk.KeyRoot(path)
		if _, ignored := k.ignored[root]; ignored || k.roots[root] != nil {
			known--
		}
		k.follow(s, root, revision)
	}
	if known > 0 {
		k.dropDeleted(s)
	}
}

// follow brings the history of a root up to date, or begins one. The caller holds the state and mu.
func (k *Archive) follow(s *fsm.State, root sdk.KeyRoot, revision int64) {
	data, _, stat, _ := s.Tree.Get(string(root))
	h := k.roots[root]
	if h != nil && h.czxid != stat.Czxid {
		k.drop(root)
		h = nil
	}
	if h == nil && k.ignored[root] == stat.Mzxid {
		return
	}
	if h == nil || h.mzxid != stat.Mzxid {
		retention, ok := sdk.ParseKeyRetention(data, &stat) // data that a client has spoiled compacts nothing
		if h == nil && !ok {
			k.ignored[root] = stat.Mzxid
			return
		}
		if h == nil {
			h = k.begin(s, root, stat.Czxid, revision, nil)
		}
		h.mzxid, h.retained = stat.Mzxid, retention.Compacted
	}
	h.space = spaceOf(s, root)
	k.skipTo(h, revision)
	if h.retained > h.compacted && h.retained <= revision {
		h.compacted = h.retained
		k.arrange(h)
	}
}

// dropDeleted forgets the roots that the tree no longer has. The caller holds the state and mu.
func (k *Archive) dropDeleted(s *fsm.State) {
	clear(k.ignored)
	for root := range k.roots {
		if tree.Keys(s.Tree, root) == nil {
			k.drop(root)
		}
	}
}

// drop forgets a history, and deletes its files. The caller holds mu.
func (k *Archive) drop(root sdk.KeyRoot) {
	h := k.roots[root]
	delete(k.roots, root)
	k.discard(h.blocks)
	h.blocks, h.base, h.gone = nil, h.revision, true
	k.arrange(h)
}
