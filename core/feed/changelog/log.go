package changelog

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
)

const (
	minBlock = 4 << 10   // the size at which a block is full, with a small Config.Bytes
	maxBlock = 256 << 10 // and with a large one
	// blocksAtOnce is the number of full blocks for which the writer wakes up.
	blocksAtOnce = 4
	// maxCounted limits the changes of counted subtrees in a window that has files behind it.
	maxCounted = 4 << 20
)

// Config connects a Log to its server.
type Config struct {
	Disk *blockfiles.Disk // gets the folder with the files

	// Bytes is how far the files reach back. A change counts as its path, its data and 128 bytes. With 0 there are no files.
	Bytes int64
	Age   time.Duration // after which changes are deleted; 0: never

	Capacity int64 // the bytes of data for which the server has memory; 0: no limit
	Details  bool  // feed.Limits.Details: the files keep all previous data that the window has

	Store  *store.Store
	Retain func(*feed.Window) // frees what the window has retained for the files; called with the state's write lock
	Now    func() time.Time
	Logger *slog.Logger

	// Release, unless it is nil, reports whether the changes up to a zxid may go to keep the files within their size. Until
	// then the files grow; see writer.mayDrop.
	Release func(through int64) bool
}

// Log is the change log on disk. Many goroutines may use it at once.
type Log struct {
	cfg       Config
	folder    *blockfiles.Folder
	blockSize int64
	stopped   chan struct{}    // closed when the writer has ended
	scan      chan closingScan // of capacity one: a reader takes the scan out while it continues it
	beforeIO  func()           // for tests: the writer calls it before it writes a block

	mu         sync.Mutex    // guards all below
	index      index         // after the first Adopt, its blocks follow each other and end at written
	torn       []tear        // from Load until the first Adopt
	window     *feed.Window  // into which the blocks lead; nil before the first Adopt
	written    position      // the writer continues after it
	era        int           // grows when written is set anew, which voids a block that is being written
	untidy     bool          // the files have more than the index
	boundaries []int64       // the zxids after written at which a block must end, ascending
	reached    chan struct{} // closed when written has reached all boundaries; nil without any
	factsAfter int64         // see FactsAfter
	hole       bool          // the window has dropped what the writer needs, and that was reported
	holes      uint64        // how often that has happened
}

// New returns a log without blocks. The caller calls Load, runs Run, and calls Adopt and AfterBatch.
func New(cfg Config) *Log {
	folder := cfg.Disk.Folder(blockfiles.Kind{
		Name: Folder, Subject: "the change log",
		Damage: "the change log on disk is damaged, and now begins after the damage: readers of older changes get an error",
	})
	l := &Log{
		cfg: cfg, folder: folder, blockSize: min(max(cfg.Bytes/256, minBlock), maxBlock),
		stopped: make(chan struct{}), scan: make(chan closingScan, 1),
	}
	l.scan <- closingScan{}
	return l
}

// On reports whether the log keeps files.
func (l *Log) On() bool { return l.cfg.Bytes > 0 }

// Adopt makes the files continue into a window, unless they do. It keeps the newest block whose last transaction the window
// has too, and those that lead to it. Later blocks are dropped, because only raft's log can tell whether they belong to the
// same history. Adopt does no I/O. The caller holds the write lock of the state.
func (l *Log) Adopt(w *feed.Window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.window == w || !l.On() {
		return
	}
	blocks := l.index.blocks
	end := len(blocks)
	for end > 0 && blocks[end-1].last.zxid > w.Last() {
		end--
	}
	first := end
	if end > 0 && has(w, blocks[end-1].last) {
		for first--; first > 0 && blocks[first-1].last == blocks[first].after; {
			first--
		}
	}
	l.reportDropped(first, end, w)
	feed.LimitCounted(w, maxCounted)
	l.window, l.torn, l.boundaries = w, nil, nil
	if first == end {
		l.restart(w.Floor())
	} else {
		l.index.blocks = slices.Clone(blocks[first:end])
		l.moveTo(l.index.last().last)
	}
	if l.written.zxid < w.Last() { // the window comes from a snapshot
		l.factsAfter = w.Last()
	}
	l.factsAfter = min(l.factsAfter, w.Last())
	l.endBlockAt(w.Last()) // the next start may load the same snapshot
}

// has reports whether a window has the transaction at a position.
func has(w *feed.Window, at position) bool {
	t, found := w.At(at.zxid)
	return found && positionOf(&t) == at
}

// reportDropped tells why Adopt keeps only the blocks from first to end. The caller holds mu.
func (l *Log) reportDropped(first, end int, w *feed.Window) {
	blocks := l.index.blocks
	for _, t := range l.torn {
		if t.before <= first && w.Last() > 0 {
			l.folder.NoteDamage(t.cause)
			return
		}
	}
	switch {
	case first == 0:
	case first < end:
		l.folder.NoteDamage(missing(l.folder.Path, blocks[first-1], blocks[first]))
	default:
		l.cfg.Logger.Info("the change log on disk does not lead to the present state, and begins again",
			"ended", fmt.Sprintf("%#x", blocks[end-1].last.zxid), "floor", fmt.Sprintf("%#x", w.Floor()))
	}
}

// restart drops all blocks, and lets the writer continue after a zxid. The caller holds mu.
func (l *Log) restart(after int64) {
	l.index.blocks = nil
	l.moveTo(position{zxid: after})
}

// moveTo lets the writer continue at another position. The caller holds mu.
func (l *Log) moveTo(at position) {
	l.era++
	l.untidy, l.hole = true, false
	l.advance(at)
	l.folder.Wake()
}

// advance records how far the writer has come. The caller holds mu.
func (l *Log) advance(to position) {
	l.written = to
	l.boundaries = slices.DeleteFunc(l.boundaries, func(zxid int64) bool { return zxid <= to.zxid })
	if l.reached != nil && len(l.boundaries) == 0 {
		close(l.reached)
		l.reached = nil
	}
}

// endBlockAt makes the writer end a block at a zxid, even if the block is not full. The caller holds mu.
func (l *Log) endBlockAt(zxid int64) {
	l.boundaries = append(l.boundaries, zxid)
	if l.reached == nil {
		l.reached = make(chan struct{})
	}
	l.advance(l.written)
	l.folder.Wake()
}

// AfterBatch wakes the writer when it has enough to do. The caller holds the write lock of the state.
func (l *Log) AfterBatch(w *feed.Window) {
	if !l.On() {
		return
	}
	l.Adopt(w)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.written.zxid < w.RetainedFloor() && !l.hole {
		l.hole = true
		if l.written.zxid >= w.Horizon() {
			l.noteHole()
		}
	}
	if l.hole || w.BytesAfter(l.written.zxid) >= blocksAtOnce*l.blockSize {
		l.folder.Wake()
	}
}

// Needs returns the zxid after which the window must retain its transactions, if a reader needs those after another. The
// caller holds the write lock of the state.
func (l *Log) Needs(w *feed.Window, reader int64) int64 {
	if !l.On() {
		return reader
	}
	l.Adopt(w)
	l.mu.Lock()
	defer l.mu.Unlock()
	if blocks := l.index.blocks; len(blocks) == 0 || reader < blocks[0].after.zxid { // perhaps the disk had no room
		return min(reader, l.written.zxid)
	}
	return l.written.zxid
}

// BytesBefore returns about how many bytes of the changes after a zxid only the files have. The caller holds the state.
func (l *Log) BytesBefore(w *feed.Window, zxid int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.sizeBetween(zxid, w.RetainedFloor())
}

// Floor returns the zxid after which the change log begins, in the files or in memory. The caller holds the state.
func (l *Log) Floor(s *fsm.State) int64 {
	if !l.On() {
		return s.Feed.Floor()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	floor := s.Feed.RetainedFloor()
	if l.leadsInto(s.Feed) {
		floor = min(floor, l.index.blocks[0].after.zxid)
	}
	return min(max(floor, s.Horizon()), s.Feed.Floor())
}

// WholeAfter returns the zxid after which the change log has all changes of all transactions. The caller holds the state.
func (l *Log) WholeAfter(s *fsm.State) int64 {
	after := max(l.Floor(s), s.Feed.LastOmitted())
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.leadsInto(s.Feed) {
		return after
	}
	for _, b := range slices.Backward(l.index.blocks) {
		if b.kinds&(1<<feed.Omitted) != 0 { // that transaction ends its block
			return max(after, b.last.zxid)
		}
	}
	return after
}

// FactsAfter returns the zxid after which the change log has all changes together with their ACLs, which a snapshot lacks.
// The caller holds the state.
func (l *Log) FactsAfter(s *fsm.State) int64 {
	floor := l.Floor(s)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.window != s.Feed {
		return max(floor, min(s.AppliedAfter(), s.Feed.Last()))
	}
	return max(floor, l.factsAfter)
}

// Wake makes the writer check the limits of the files again.
func (l *Log) Wake() { l.folder.Wake() }

// leadsInto reports whether there are blocks, and no hole lies between them and a window. The caller holds mu.
func (l *Log) leadsInto(w *feed.Window) bool {
	return l.window == w && len(l.index.blocks) > 0 && l.written.zxid >= w.RetainedFloor()
}
