package fanout

import (
	"context"
	"maps"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// A feed stays awake for some batches that it does not want, because waking costs more than a batch.
const (
	batchesAfterChange = 1
	batchesAfterWaking = 32 // if the core has hidden the change that woke it
)

const (
	confirmInterval = 5 * time.Second // between two questions about the rights on which a sleep relies
	confirmTimeout  = time.Second
)

// Reader describes the reader of a [Feed].
type Reader struct {
	// Open opens the reader's feed of the core after a zxid.
	Open func(ctx context.Context, after int64) (sdk.Feed, error)

	After int64    // the zxid after which the Feed begins
	Last  int64    // the end of the change log; the Feed does not sleep before it has come so far
	Roots []string // of the subtrees whose changes the reader must get; it can get others too
	Login Login    // if it is not nil, the Feed also sleeps through changes outside the login's paths

	Except []string // the roots of subtrees below Roots whose changes do not wake the Feed

	Progress time.Duration // between two progress marks of a Feed that sleeps; 0 for none
	Eager    bool          // a Feed that sleeps returns a progress mark after each batch of the hub
}

// Login tells the rights of a reader. They only decide when its Feed sleeps.
type Login interface {
	// KnownRights returns the rights as they were a moment ago, and a channel that is closed when others are known.
	KnownRights() (rights sdk.Rights, outdated <-chan struct{})
	// CurrentRights asks the core.
	CurrentRights(ctx context.Context) (sdk.Rights, error)
}

// Feed is an sdk.Feed that costs nothing while only other nodes change. One goroutine uses it.
type Feed struct {
	hub         *Hub
	reader      Reader
	subscribers *Subscribers // sets wanted; may be nil
	except      subtrees     // of the reader

	wanted  subtrees // Hub.mu guards it
	sleeper *sleeper // nil while it is awake; a change needs Hub.mu

	position int64    // the reader has all that it wants up to this zxid
	source   sdk.Feed // of the core; nil while it is not open
	spare    int      // unwanted batches for which it stays awake

	rights   uint64          // the version of those on which the sleep relies, or 0
	outdated <-chan struct{} // of these rights
}

// Follow returns the feed of a reader, or the error of Reader.Open. The caller must close it.
func (h *Hub) Follow(ctx context.Context, r Reader) (*Feed, error) {
	source, err := r.Open(ctx, r.After)
	if err != nil {
		return nil, err
	}
	return &Feed{hub: h, reader: r, wanted: subtreesOf(r.Roots), except: subtreesOf(r.Except), position: r.After, source: source}, nil
}

// Position returns the zxid up to which the feed has returned all that its reader wants.
func (f *Feed) Position() int64 { return f.position }

// Next implements sdk.Feed. If ctx ends during a sleep in which other nodes have changed, it returns a progress mark.
func (f *Feed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	for before := f.position; f.sleeper != nil; {
		f.await(ctx)
		if f.sleeper != nil && f.position > before {
			dst[0] = sdk.Transaction{Zxid: f.position}
			return 1, nil
		}
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
	}
	if f.source == nil {
		source, err := f.reader.Open(ctx, f.position)
		if err != nil {
			return 0, err
		}
		f.source = source
	}
	n, err := f.source.Next(ctx, dst)
	if n > 0 {
		f.position = dst[n-1].Zxid
	}
	if n == 0 || err != nil {
		return n, err
	}
	return n, f.sleepIfIdle(dst[:n])
}

// sleepIfIdle begins a sleep if the reader has wanted neither this batch nor the last ones.
func (f *Feed) sleepIfIdle(batch []sdk.Transaction) error {
	f.hub.mu.Lock()
	wanted := f.wanted
	f.hub.mu.Unlock()
	switch {
	case wanted.changedBy(batch):
		f.spare = batchesAfterChange
	case f.spare > 0:
		f.spare--
	case f.position >= f.reader.Last:
		f.joinHub()
	}
	if f.sleeper == nil {
		return nil
	}
	return f.closeSource()
}

// joinHub makes the feed a sleeper, unless the hub is ahead of it.
func (f *Feed) joinHub() {
	readable := subtrees{"/": true}
	if f.reader.Login != nil {
		rights, outdated := f.reader.Login.KnownRights()
		readable = subtreesOf(append(spaces.Readable(rights), sdk.ZooKeeperRoot)) // every login may read that
		f.rights, f.outdated = rights.Version, outdated
	}
	f.hub.mu.Lock()
	defer f.hub.mu.Unlock()
	s := &sleeper{roots: f.wanted, except: f.except, subscribers: f.subscribers, after: f.position, woken: make(chan struct{})}
	if f.reader.Eager {
		s.passed = make(chan struct{}, 1)
	}
	if readable.cover(f.wanted) {
		f.rights, f.outdated = 0, nil
	} else {
		s.roots = readable.intersect(f.wanted)
	}
	if f.hub.add(s) {
		f.sleeper = s
	}
}

// await waits until the sleep or ctx ends, or a progress mark is due. It moves the feed past what it has slept through.
func (f *Feed) await(ctx context.Context) {
	var progress, confirm <-chan time.Time
	if f.reader.Progress > 0 {
		progress = time.After(f.reader.Progress)
	}
	if f.rights != 0 {
		confirm = time.After(confirmInterval)
	}
	s := f.sleeper
	select {
	case <-s.woken:
		f.leaveHub()
		if s.byChange {
			f.spare = batchesAfterWaking
		}
	case <-f.outdated:
		f.leaveHub()
		return
	case <-s.passed:
	case <-progress:
	case <-confirm:
	case <-ctx.Done():
	}
	quiet := f.hub.quietUntil(s)
	if quiet == f.position || f.hasSameRights(ctx) {
		f.position = quiet
	} else {
		f.leaveHub()
	}
}

// hasSameRights reports whether the core confirms the rights on which the sleep relies. The hub can pass a change before
// the login has learned that it may read it.
func (f *Feed) hasSameRights(ctx context.Context) bool {
	if f.rights == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmTimeout)
	defer cancel()
	rights, err := f.reader.Login.CurrentRights(ctx)
	return err == nil && rights.Version == f.rights
}

// leaveHub ends the sleep, if there is one.
func (f *Feed) leaveHub() {
	f.hub.mu.Lock()
	defer f.hub.mu.Unlock()
	f.hub.wake(f.sleeper)
	f.sleeper = nil
}

// setRoots replaces Reader.Roots, and wakes the feed if they differ. Any goroutine may call it.
func (f *Feed) setRoots(roots []string) {
	wanted := subtreesOf(roots)
	f.hub.mu.Lock()
	defer f.hub.mu.Unlock()
	if !maps.Equal(wanted, f.wanted) {
		f.wanted = wanted
		f.hub.wake(f.sleeper)
	}
}

// Close implements sdk.Feed.
func (f *Feed) Close() error {
	f.leaveHub()
	return f.closeSource()
}

func (f *Feed) closeSource() error {
	source := f.source
	if source == nil {
		return nil
	}
	f.source = nil
	return source.Close()
}
