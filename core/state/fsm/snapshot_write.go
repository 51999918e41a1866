package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/state/deletedkeys"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/core/state/tree"
)

// A snapshot has these parts. Integers are big-endian. Version 2 is that of feature level 1, and version 3 that of later
// levels. Version 4 is version 3 with the accounts, for a cluster that has used them. Version 5 adds the
// holdings, while there are any.
//
//	bytes   part
//	8       "GROVESNP"
//	4       format version
//	8 8 8   Zxid, Time, Rules
//	8 8 8   from version 3 on: Level, Term, HeldUntil
//	8 8 …   from version 3 on: Steady, and the Calendar as a count and that many numbers of 8 bytes
//	8       from feature level 5 on: HistoryCeiling
//	…       from feature level 6 on: the storage.Reserve
//	…       Tree, Sessions and Roster, each in its own versioned format
//	…       from version 3 on: Migration, and when each session was opened
//	…       from version 4 on: Accounts
//	…       only in version 5: Holdings
//	…       from feature level 9 on: Subscriptions, and the ACLs of deleted keys
//	…       Feed, in its own versioned format
//	4       CRC-32C of everything before
const (
	snapshotMagic       = "GROVESNP"
	versionWithoutLevel = 2
	versionWithLevel    = 3
	versionWithAccounts = 4
	versionWithHoldings = 5
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Image is a captured state, which can be written while the machine applies later entries.
type Image struct {
	Zxid, Time int64 // of the state
	Nodes      int64 // the number of nodes
	DataSize   int64 // the bytes of all paths and data

	head     []byte // everything before the tree
	tree     *tree.Image
	small    bytes.Buffer    // everything between the tree and the accounts
	accounts *accounts.Image // nil before version 4
	holdings *holdings.Image // nil before version 5
	feed     *feed.Window    // nil leaves the feed out

	subscriptions *subscriptions.Image // nil below feature level 9
	deletedKeys   *deletedkeys.Image   // likewise, and without the feed
}

// Capture returns an image of the state, which the caller must release. It is quick: the tree keeps the old version of what
// changes later, and the sessions are few and small.
func (s *State) Capture() (*Image, error) {
	image, err := s.CaptureWithoutFeed()
	if err != nil {
		return nil, err
	}
	image.feed = s.Feed.Clone()
	if s.Level.Has(feature.DeletedKeys) {
		image.deletedKeys = s.deletedKeys.Capture()
	}
	return image, nil
}

// CaptureWithoutFeed returns an image for a digest. It lacks the feed, whose length differs between servers.
func (s *State) CaptureWithoutFeed() (*Image, error) {
	i := &Image{Zxid: s.Zxid, Time: s.Time, Nodes: s.Tree.Len(), DataSize: s.Tree.DataSize(), head: s.snapshotHead()}
	err := errors.Join(s.Sessions.Save(&i.small), s.Roster.Save(&i.small))
	if s.Level.Has(feature.LevelRecords) {
		i.small.Write(s.Migration.appendTo(nil))
		err = errors.Join(err, s.Sessions.SaveOpened(&i.small))
	}
	if err != nil {
		return nil, fmt.Errorf("capture snapshot: %w", err)
	}
	if s.Accounts.Version() > 0 || !s.Holdings.Empty() {
		i.accounts = s.Accounts.Capture()
	}
	if !s.Holdings.Empty() {
		i.holdings = s.Holdings.Capture()
	}
	if s.Level.Has(feature.Subscriptions) {
		i.subscriptions = s.Subscriptions.Capture()
	}
	i.tree = s.Tree.Capture()
	return i, nil
}

// snapshotHead returns what comes before the tree.
func (s *State) snapshotHead() []byte {
	if !s.Level.Has(feature.LevelRecords) {
		return appendNumbers(binary.BigEndian.AppendUint32([]byte(snapshotMagic), versionWithoutLevel), s.Zxid, s.Time, s.Rules)
	}
	version := uint32(versionWithLevel)
	if s.Accounts.Version() > 0 {
		version = versionWithAccounts
	}
	if !s.Holdings.Empty() {
		version = versionWithHoldings
	}
	head, calendar := binary.BigEndian.AppendUint32([]byte(snapshotMagic), version), s.Calendar.Numbers()
	head = appendNumbers(head, s.Zxid, s.Time, s.Rules, int64(s.Level), int64(s.Term), s.HeldUntil, s.Steady, int64(len(calendar)))
	head = appendNumbers(head, calendar...)
	if s.Level.Has(feature.HistoryRoom) {
		head = appendNumbers(head, s.HistoryCeiling)
	}
	if s.Level.Has(feature.OwnedStorage) {
		head = s.reserve.Append(head)
	}
	return head
}

// Locker keeps the machine from changing the tree while Image.Encode reads a part of it.
type Locker interface {
	tree.Locker
	// Done follows the last Unlock, for a Locker that keeps its lock from one part to the next.
	Done()
}

// NoLock is the Locker for a machine that applies nothing meanwhile.
type NoLock struct{}

// Lock implements Locker.
func (NoLock) Lock() {}

// Unlock implements Locker.
func (NoLock) Unlock() {}

// Done implements Locker.
func (NoLock) Done() {}

// Encode writes the image as a snapshot, and returns the number of bytes written.
func (i *Image) Encode(w io.Writer, lock Locker) (int64, error) {
	out := &checksumWriter{to: w}
	_, err := out.Write(i.head)
	err = errors.Join(err, i.tree.Save(out, lock))
	lock.Done()
	_, more := out.Write(i.small.Bytes())
	err = errors.Join(err, more)
	if i.accounts != nil {
		err = errors.Join(err, i.accounts.Save(out))
	}
	if i.holdings != nil {
		err = errors.Join(err, i.holdings.Save(out))
	}
	if i.subscriptions != nil {
		err = errors.Join(err, i.subscriptions.Save(out))
	}
	if i.deletedKeys != nil {
		err = errors.Join(err, i.deletedKeys.Save(out))
	}
	if i.feed != nil {
		err = errors.Join(err, i.feed.Save(out))
	}
	_, more = out.Write(binary.BigEndian.AppendUint32(nil, out.sum))
	return out.count, errors.Join(err, more)
}

// Release lets the tree drop what it has kept for the image. Like Apply, it needs the state for itself.
func (i *Image) Release() { i.tree.Release() }

// checksumWriter counts and sums the bytes that it passes on.
type checksumWriter struct {
	to    io.Writer
	count int64
	sum   uint32
}

// Write implements io.Writer.
func (w *checksumWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.count += int64(n)
	w.sum = crc32.Update(w.sum, castagnoli, p[:n])
	return n, err
}

// appendNumbers appends each number as 8 bytes.
func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}
