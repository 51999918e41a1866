package backlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/nats/internal/eraser"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

const (
	defaultMaxPayload = 8 << 20 // that of the embedded server
	transactionBatch  = 256     // how many transactions are read at once
)

// Config says which messages the stream begins with.
type Config struct {
	Host   sdk.Host // shows only what the stream may have
	Filter publisher.Filter
	Format message.Format // MaxPayload may be 0, for that of the embedded server
	Signer message.Signer

	Until  int64     // the zxid up to which the changes belong to the backlog
	Before time.Time // later transactions that are older than this belong to it too

	MaxBytes    int64 // the size limit of the stream; 0 for none
	NoSnapshots bool  // the publisher adds no snapshot after a gap
	OnlyGap     bool  // a gap and a snapshot replace all changes

	SubjectBytes int64 // the memory that the different subjects may take; 0 for no limit

	// FirstSequence returns the number of the first message, given the zxid after which the change log begins. Nil and 0 mean 1.
	FirstSequence func(floor int64) uint64

	// Turn lets a fill pause while a survey runs, because clients wait for that with a timeout. It may be nil.
	Turn *sync.RWMutex

	Account *Account // nil for the shared stream
}

// Account has what a fill needs for the stream of an account. No survey describes that stream, so its numbers may begin
// at any change. Config.Before must be zero.
type Account struct {
	Percent atomic.Int64 // gets the progress of the fill, which stays below 100

	// Subjects divides Config.SubjectBytes among the fills that run at the same time.
	Subjects *semaphore.Weighted

	BeginTimeout time.Duration // see restore.Transfer
}

// backlog turns a part of the change log into messages.
type backlog struct {
	Config
	floor, end    int64            // the change log had the transactions after floor up to end when it was opened
	first         sdk.Transaction  // the zxid and the time of the first of them
	firstSequence uint64           // 0 means 1
	opened        time.Time        // no message is newer
	closings      *eraser.Closings // read up to end or further
	skips         []skip           // found by the earlier readings of an account's backlog
}

// place is a point between two transactions of the backlog.
type place struct {
	zxid     int64  // of the transaction before it
	sequence uint64 // of the message before it
	time     int64  // of that message, in nanoseconds since 1970
}

// record is a message of the backlog. Its slices are valid until the next record is built.
type record struct {
	stored
	place     // with the zxid, the sequence number and the time of this message
	index int // of the change in its transaction; indexGap or indexProgress for a marker
}

const (
	indexGap      = -1
	indexProgress = -2
)

// open waits until the member has the backlog, and reads which nodes have become private.
func open(ctx context.Context, c Config) (*backlog, error) {
	status, err := catchUp(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("wait for zxid %#x: %w", c.Until, err)
	}
	if c.OnlyGap {
		status.Floor = status.Last
	}
	c.Format.MaxPayload = cmp.Or(c.Format.MaxPayload, defaultMaxPayload)
	b := &backlog{Config: c, floor: status.Floor, end: status.Last, opened: time.Now(), closings: eraser.NewClosings(status.Floor)}
	if c.FirstSequence != nil {
		b.firstSequence = c.FirstSequence(b.floor)
	}
	b.first = sdk.Transaction{Zxid: b.end, Time: b.opened.UnixMilli()}
	err = b.read(ctx, sdk.Following{From: b.floor}, 1, func(txn *sdk.Transaction) error {
		b.first.Zxid, b.first.Time = txn.Zxid, cmp.Or(txn.Time, b.first.Time)
		return errEnough
	})
	if err == nil {
		_, err = b.readClosings(ctx)
	}
	return b, err
}

// readClosings reads the closings up to the present end of the change log, and returns the paths of the new ones.
func (b *backlog) readClosings(ctx context.Context) ([]string, error) {
	if b.Format.Visibility != message.ShowPublic { // the messages have all data, or none
		return nil, nil
	}
	return b.closings.Read(ctx, b.Host)
}

// start returns the place before the first message.
func (b *backlog) start() place { return place{zxid: b.floor, sequence: max(b.firstSequence, 1) - 1} }

// walk passes the messages after a place to visit, in order. Without sign they have their size, but no valid signature.
func (b *backlog) walk(ctx context.Context, from place, sign bool, visit func(*record) error) error {
	e := newEncoder(b.Format, b.Signer, sign)
	r := record{place: from}
	emit := func(zxid, millis int64, index int, msg stored) error {
		r.stored, r.index, r.place = msg, index, place{zxid, r.sequence + 1, max(r.time, b.timeOf(millis))}
		return visit(&r)
	}
	if from == b.start() && b.floor > 0 {
		if err := emit(b.floor, b.first.Time, indexGap, e.gap(b.floor, r.sequence+1)); err != nil {
			return err
		}
	}
	reached := from.zxid
	err := b.readSkipping(ctx, from.zxid, func(txn *sdk.Transaction) error {
		if txn.Zxid > b.Until && (b.Before.IsZero() || txn.Time >= b.Before.UnixMilli()) {
			return errEnough
		}
		reached = txn.Zxid
		b.closings.Withhold(txn)
		for i := range txn.Changes {
			if err := emit(txn.Zxid, txn.Time, i, e.change(txn, i, r.sequence+1)); err != nil {
				return err
			}
		}
		return nil
	})
	// After a long time in which nothing has passed the filter, the change log may soon lose the last message's change.
	quietSince := time.Unix(0, cmp.Or(r.time, b.timeOf(b.first.Time)))
	reached = max(reached, min(b.Until, b.end))
	farBack := b.Account != nil && reached-max(r.zxid, b.first.Zxid) > minSkip // the publisher would read all that again
	if err == nil && reached > r.zxid && (farBack || b.now().Sub(quietSince) >= publisher.ProgressInterval) {
		err = emit(reached, b.now().UnixMilli(), indexProgress, e.progress(reached, r.sequence+1))
	}
	return err
}

// now returns the time at which the backlog ends.
func (b *backlog) now() time.Time {
	if b.Before.IsZero() {
		return b.opened
	}
	return b.Before
}

// timeOf returns the time of the message for a change. It is the end of the change's millisecond, so that a consumer that
// starts at a time before the change gets it. It is never later than the messages that the publisher adds.
func (b *backlog) timeOf(millis int64) int64 {
	return min((millis+1)*int64(time.Millisecond)-1, b.opened.UnixNano())
}

// following returns the request for the changes after a zxid.
func (b *backlog) following(from int64) sdk.Following {
	want := b.Filter.Following(from)
	want.Details = b.Format.Details
	return want
}

// errEnough ends a read of the change log early, and without an error.
var errEnough = errors.New("enough was read")

// read passes the wanted transactions up to b.end to visit, which may change them but not their lists of changes.
func (b *backlog) read(ctx context.Context, want sdk.Following, batch int, visit func(*sdk.Transaction) error) (err error) {
	if want.From >= b.end {
		return nil
	}
	feed, err := b.Host.Follow(ctx, want)
	if err != nil {
		return fmt.Errorf("change log: %w", err)
	}
	defer func() { err = errors.Join(err, feed.Close()) }()
	for txns := make([]sdk.Transaction, batch); ctx.Err() == nil; {
		n, err := feed.Next(ctx, txns)
		for i := range n {
			if txns[i].Zxid > b.end {
				return nil
			}
			if err := visit(&txns[i]); err == errEnough || err == nil && txns[i].Zxid == b.end {
				return nil
			} else if err != nil {
				return err
			}
		}
		if err != nil {
			return fmt.Errorf("change log: %w", err)
		}
	}
	return context.Cause(ctx)
}
