package core

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/internal/prefault"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/roster"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// A snapshot is, integers big-endian:
//
//	8 bytes  "GROVESNP"
//	4        format version: 2, or 3 from feature level 2 on
//	8 8 8    zxid, time, rules version
//	8 8 8 …  feature level, term of the last epoch, end of the hold (hold.go), and clocks (clock.go), only in version 3
//	         the tree, the session table, the members, the feed, each in its own versioned form
//	         the migration, and when each session was opened, only in version 3, before the feed
//	4        CRC-32C of everything before
const (
	snapshotMagic    = "GROVESNP"
	snapshotVersion  = 2
	versionWithLevel = 3
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// image is a captured snapshot. Capturing takes no time to speak of: the tree keeps aside what changes while it is
// being written, the feed shares its transactions, and the sessions, which are few and small, are encoded at once.
type image struct {
	node     *Node
	head     []byte // magic, version, zxid, time, rules version
	tree     *tree.Image
	sessions bytes.Buffer // and the members, and the migration
	feed     *feed.Window // nil: left out
	forRaft  bool         // not a backup or a digest

	zxid, time, nodes, size int64 // size is that of all paths and data
}

// Snapshot implements replica.Machine.
func (n machine) Snapshot() (replica.Snapshot, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i, err := n.capture()
	if err != nil {
		return nil, err
	}
	i.feed, i.forRaft = n.feed.Clone(), true
	return i, nil
}

// capture makes an image without the feed. The state is held.
func (n *Node) capture() (*image, error) {
	i := &image{node: n, head: []byte(snapshotMagic), zxid: n.zxid, time: n.state.time, nodes: n.tree.Len(), size: n.tree.DataSize()}
	version, numbers := uint32(snapshotVersion), []int64{n.zxid, n.state.time, n.rules}
	if n.level > 1 {
		version, numbers = versionWithLevel, append(numbers, int64(n.level), int64(n.term), n.held)
	}
	i.head = binary.BigEndian.AppendUint32(i.head, version)
	for _, v := range numbers {
		i.head = binary.BigEndian.AppendUint64(i.head, uint64(v))
	}
	if version == versionWithLevel {
		i.head = n.appendClock(i.head)
	}
	if err := errors.Join(n.sessions.Save(&i.sessions), n.roster.Save(&i.sessions)); err != nil {
		return nil, fmt.Errorf("capture snapshot: %w", err)
	}
	if n.level > 1 {
		i.sessions.Write(n.migration.save(nil))
		if err := n.sessions.SaveOpened(&i.sessions); err != nil {
			return nil, fmt.Errorf("capture snapshot: %w", err)
		}
	}
	i.tree = n.tree.Capture()
	return i, nil
}

// WriteTo implements replica.Snapshot. It holds the state for one short stretch after the other, as a reader.
func (i *image) WriteTo(w io.Writer) (int64, error) {
	writes := &i.node.counts.writes
	before := writes.Load()
	pace := &pace{state: i.node.mu.RLocker(), out: w, keeps: i.forRaft, behind: func() int64 { return writes.Load() - before }}
	out := &summed{to: pace}
	_, err := out.Write(i.head)
	err = errors.Join(err, i.tree.Save(out, pace))
	pace.release()
	_, more := out.Write(i.sessions.Bytes())
	err = errors.Join(err, more)
	if i.feed != nil {
		err = errors.Join(err, i.feed.Save(out))
	}
	_, more = out.Write(binary.BigEndian.AppendUint32(nil, out.sum))
	return out.count, errors.Join(err, more)
}

// Release implements replica.Snapshot.
func (i *image) Release() {
	i.node.mu.Lock()
	defer i.node.mu.Unlock()
	i.tree.Release()
}

// summed counts and sums what it passes on.
type summed struct {
	to    io.Writer
	count int64
	sum   uint32
}

// Write implements io.Writer.
func (s *summed) Write(p []byte) (int, error) {
	n, err := s.to.Write(p)
	s.count += int64(n)
	s.sum = crc32.Update(s.sum, castagnoli, p[:n])
	return n, err
}

// Restore implements replica.Machine. The state is replaced only when the whole snapshot could be read. Every client
// is let go: it comes back with its watches and learns what it has missed.
func (n machine) Restore(r io.Reader) error {
	restored, err := readSnapshot(r, n.cfg.Feed)
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.replace(restored, errRestored)
	return nil
}

// readSnapshot reads a state as it comes: the bytes are never there all at once. What it has made of damaged ones is
// dropped in the end, when the checksum does not match.
func readSnapshot(from io.Reader, limits feed.Limits) (*state, error) {
	in := &summing{from: bufio.NewReader(from)} // the large chunks of the tree bypass a small buffer
	s, err := readHead(in)
	if err != nil {
		return nil, err
	}
	if err := s.load(in, limits); err != nil {
		return nil, err
	}
	return s, in.end()
}

// SkipHead reads what comes before the tree in a snapshot, and returns the zxid and the time of the state.
func SkipHead(r io.Reader) (zxid int64, at time.Time, err error) {
	s, err := readHead(r)
	if err != nil {
		return 0, time.Time{}, err
	}
	return s.zxid, time.UnixMilli(s.time), nil
}

// readHead reads what comes before the tree.
func readHead(in io.Reader) (*state, error) {
	head := make([]byte, len(snapshotMagic)+4+3*8)
	if _, err := io.ReadFull(in, head); err != nil || string(head[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errors.New("this is not a snapshot of Grove")
	}
	version := binary.BigEndian.Uint32(head[len(snapshotMagic):])
	if version != snapshotVersion && version != versionWithLevel {
		return nil, fmt.Errorf("format version %d of a snapshot is not known: %w", version, replica.ErrNewerVersion)
	}
	at := func(i int) int64 { return int64(binary.BigEndian.Uint64(head[len(snapshotMagic)+4+8*i:])) }
	s := &state{zxid: at(0), time: at(1), steady: at(1), rules: at(2), level: 1, calendar: new(tree.Calendar)}
	if version == versionWithLevel {
		if err := s.loadLevel(in); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// summing sums what is read through it.
type summing struct {
	from *bufio.Reader
	sum  uint32
}

// Read implements io.Reader.
func (s *summing) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	s.sum = crc32.Update(s.sum, castagnoli, p[:n])
	return n, err
}

// end reads the checksum, after which nothing comes.
func (s *summing) end() error {
	want := make([]byte, 4)
	if _, err := io.ReadFull(s.from, want); err != nil {
		return fmt.Errorf("read the checksum: %w", err)
	}
	if binary.BigEndian.Uint32(want) != s.sum {
		return errors.New("checksum does not match")
	}
	if _, err := s.from.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(errors.New("there are more bytes after the end of the snapshot"), err)
	}
	return nil
}

func (s *state) load(r io.Reader, limits feed.Limits) (err error) {
	if s.tree, err = tree.LoadWith(r, prefault.New().Allocate); err != nil {
		return err
	}
	if s.sessions, err = session.LoadTable(r); err != nil {
		return err
	}
	if s.roster, err = roster.Load(r); err != nil {
		return err
	}
	if s.level > 1 {
		if s.migration, err = loadMigration(r); err != nil {
			return err
		}
		if err = s.sessions.LoadOpened(r); err != nil {
			return err
		}
	}
	if s.feed, err = feed.Load(r, limits); err == nil && s.level < 2 {
		s.recallPrivate()
	}
	return err
}

var errRestored = fmt.Errorf("%w: %w: it has replaced its data with a snapshot of the leader", sdk.ErrSessionClosed, sdk.ErrNotServing)

// replace takes over the replicated part of another state, and ends all sessions for that reason. The state is held.
func (n *Node) replace(s *state, why error) {
	for _, served := range n.served {
		served.End(why)
	}
	n.endReaders(why)
	n.failAll(why)
	n.tree, n.sessions, n.roster, n.feed = s.tree, s.sessions, s.roster, s.feed
	n.steady, n.calendar = s.steady, s.calendar
	n.tree.SetCalendar(n.calendar)
	n.feed.SetCalendar(n.calendar)
	n.history.Calendar = n.calendar
	n.history.Load(n.tree)
	n.roster.SetLevel(s.level)
	n.zxid, n.state.time, n.rules, n.level, n.term, n.held, n.comparison = s.zxid, s.time, s.rules, s.level, s.term, s.held, comparison{}
	n.migration = s.migration
	n.migrated.signal()
	n.served, n.byID, n.watch = make(map[int64]*session.Served), make(map[watch.ID]*session.Served), watch.New()
	n.closed = s.zxid
	clear(n.parted)
	clear(n.clients)
	n.updateRules()
	n.memory.applied(nil, n.tree)
	n.memory.window.Clear()
	n.noteSteady()
	n.eager = true
	n.wakeFeedReaders()
}
