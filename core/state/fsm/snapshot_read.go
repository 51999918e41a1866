package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/deletedkeys"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/core/state/tree"
)

// ReadSnapshot reads a snapshot as a stream, so that its bytes are never in memory all at once. It returns the state only
// if the checksum matches. The tree gets its memory from allocate, which behaves like make([]byte, size).
func ReadSnapshot(r io.Reader, feedLimits feed.Limits, allocate func(size int) []byte) (*State, error) {
	return ReadSnapshotWithin(r, feedLimits, allocate, TreeLimit{Bytes: math.MaxInt64})
}

// ReadSnapshotWithin is ReadSnapshot for a server, whose memory has a limit. It also keeps the change log within its
// limits.
func ReadSnapshotWithin(r io.Reader, feedLimits feed.Limits, allocate func(size int) []byte, limit TreeLimit) (*State, error) {
	in := &checksumReader{from: bufio.NewReader(r)} // the large chunks of the tree bypass the small buffer
	s, err := ReadHead(in)
	if err == nil {
		err = s.readBody(in, feedLimits, allocate, limit)
	}
	if err == nil {
		err = in.verify()
	}
	if err != nil {
		return nil, fmt.Errorf("restore snapshot: %w", err)
	}
	return s, nil
}

// ReadHead reads what comes before the tree in a snapshot. The state that it returns has only the numbers and the calendar.
func ReadHead(r io.Reader) (*State, error) {
	var start [len(snapshotMagic) + 4]byte
	_, startErr := io.ReadFull(r, start[:])
	numbers, err := readNumbers(r, 3)
	if startErr != nil || err != nil || string(start[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errors.New("this is not a snapshot of Grove")
	}
	s := &State{Zxid: numbers[0], Time: numbers[1], Steady: numbers[1], Rules: numbers[2], Level: feature.First, Calendar: new(tree.Calendar)}
	version := binary.BigEndian.Uint32(start[len(snapshotMagic):])
	if version < versionWithoutLevel || version > versionWithHoldings {
		return nil, fmt.Errorf("format version %d of a snapshot is not known: %w", version, batch.ErrNewerVersion)
	}
	if version < versionWithAccounts { // readTables reads the tables that are still nil
		s.Accounts = accounts.New()
	}
	if version < versionWithHoldings {
		s.Holdings = holdings.New()
	}
	if version >= versionWithLevel {
		if err := s.readLevelAndClocks(r); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// maxCalendar limits the numbers of a calendar in a snapshot.
const maxCalendar = 1 << 10

var errDamagedTimes = errors.New("the times in the snapshot are damaged")

// readLevelAndClocks reads the part of the head that version 2 lacks.
func (s *State) readLevelAndClocks(r io.Reader) error {
	numbers, err := readNumbers(r, 3)
	if err != nil {
		return err
	}
	s.Level, s.Term, s.HeldUntil = feature.Level(numbers[0]), uint64(numbers[1]), numbers[2]
	if s.Level > feature.Newest {
		return fmt.Errorf("the snapshot has feature level %d: %w", s.Level, batch.ErrNewerVersion)
	}
	if numbers, err = readNumbers(r, 2); err != nil {
		return err
	}
	s.Steady = numbers[0]
	if uint64(numbers[1]) > maxCalendar {
		return errDamagedTimes
	}
	if numbers, err = readNumbers(r, int(numbers[1])); err != nil {
		return err
	}
	if !s.Calendar.SetNumbers(numbers) {
		return errDamagedTimes
	}
	if s.Level.Has(feature.HistoryRoom) {
		err = binary.Read(r, binary.BigEndian, &s.HistoryCeiling)
	}
	if err == nil && s.Level.Has(feature.OwnedStorage) {
		err = s.reserve.Load(r)
	}
	return err
}

// ReadUpToFeed reads a snapshot as far as its feed begins, and does not verify its checksum.
func ReadUpToFeed(r io.Reader) (*State, error) {
	s, err := ReadHead(r)
	if err != nil {
		return nil, err
	}
	return s, s.readTables(r, nil, TreeLimit{Bytes: math.MaxInt64})
}

// readTables reads everything between the head and the feed.
func (s *State) readTables(r io.Reader, allocate func(int) []byte, limit TreeLimit) (err error) {
	if s.Tree, err = limit.load(r, allocate); err != nil {
		return err
	}
	if s.Sessions, err = sessiontable.LoadTable(r); err != nil {
		return err
	}
	if s.Roster, err = roster.Load(r); err != nil {
		return err
	}
	if s.Level.Has(feature.LevelRecords) {
		if s.Migration, err = readMigration(r); err != nil {
			return fmt.Errorf("migration: %w", err)
		}
		if err = s.Sessions.LoadOpened(r); err != nil {
			return err
		}
	}
	if s.Accounts == nil {
		s.Accounts, err = accounts.Load(r)
	}
	if s.Holdings == nil && err == nil {
		s.Holdings, err = holdings.Load(r)
	}
	s.Subscriptions = subscriptions.New()
	if s.Level.Has(feature.Subscriptions) && err == nil {
		s.Subscriptions, err = subscriptions.Load(r)
	}
	if s.Level.Has(feature.DeletedKeys) && err == nil {
		s.deletedKeys, err = deletedkeys.Load(r)
	}
	return err
}

// readBody reads everything between the head and the checksum.
func (s *State) readBody(r io.Reader, feedLimits feed.Limits, allocate func(int) []byte, limit TreeLimit) (err error) {
	if err := s.readTables(r, allocate, limit); err != nil {
		return err
	}
	loadFeed := feed.Load
	if limit.Exceeded != nil {
		loadFeed = feed.LoadNewest
	}
	if s.Feed, err = loadFeed(r, feedLimits); err == nil && !s.Level.Has(feature.PrivateChanges) {
		s.inferPrivate()
	}
	if err == nil && !s.Level.Has(feature.DeletedKeys) {
		s.inferDeletedKeys()
	}
	return err
}

// readNumbers reads count numbers of 8 bytes each.
func readNumbers(r io.Reader, count int) ([]int64, error) {
	encoded := make([]byte, 8*count)
	if _, err := io.ReadFull(r, encoded); err != nil {
		return nil, err
	}
	numbers := make([]int64, count)
	for i := range numbers {
		numbers[i] = int64(binary.BigEndian.Uint64(encoded[8*i:]))
	}
	return numbers, nil
}

// checksumReader sums the bytes that it passes on.
type checksumReader struct {
	from *bufio.Reader
	sum  uint32
}

// Read implements io.Reader.
func (r *checksumReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.sum = crc32.Update(r.sum, castagnoli, p[:n])
	return n, err
}

// verify reads the checksum, compares it, and checks that nothing follows.
func (r *checksumReader) verify() error {
	want := make([]byte, 4)
	if _, err := io.ReadFull(r.from, want); err != nil {
		return fmt.Errorf("read the checksum: %w", err)
	}
	if binary.BigEndian.Uint32(want) != r.sum {
		return errors.New("checksum does not match")
	}
	if _, err := r.from.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(errors.New("there are more bytes after the end of the snapshot"), err)
	}
	return nil
}
