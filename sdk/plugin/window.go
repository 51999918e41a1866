package plugin

import (
	"context"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// window is what may still be sent to a peer that has not given it back: the sender's half of flow control. One
// goroutine sends, another gives.
type window struct {
	size int
	wake chan struct{} // holds a token when free or err has changed

	mu   sync.Mutex // guards what follows
	free int        // below zero after a frame that was larger than what was left
	err  error
}

func newWindow(size int) *window {
	return &window{size: size, free: size, wake: make(chan struct{}, 1)}
}

// wait returns once there is room, with the error of end, or with what ctx says.
func (w *window) wait(ctx context.Context) error {
	for {
		w.mu.Lock()
		free, err := w.free, w.err
		w.mu.Unlock()
		switch {
		case err != nil:
			return err
		case free > 0:
			return nil
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// take uses up n bytes. It must come before they are sent, because the peer may give them back at once.
func (w *window) take(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.free -= n
}

// give takes back n bytes, never beyond the size: a peer cannot make its window larger.
func (w *window) give(n int) {
	w.mu.Lock()
	w.free = min(w.free+n, w.size)
	w.mu.Unlock()
	nudge(w.wake)
}

// resize is called before anything was taken, when the peer has said how much it wants to hold.
func (w *window) resize(size int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.size, w.free = size, size
}

// end makes every wait return err.
func (w *window) end(err error) {
	w.mu.Lock()
	w.err = err
	w.mu.Unlock()
	nudge(w.wake)
}

// debt is what a receiver has used and not given back yet: the receiver's half of flow control. One goroutine uses it.
type debt struct {
	portion int // the least that is given back at once
	owed    int
}

// add counts n more bytes as used. It returns the frame that gives back all that is owed, or nil while that is too little.
func (d *debt) add(id uint64, n int) *pluginpb.Frame {
	if d.owed += n; d.owed < d.portion {
		return nil
	}
	credit := &pluginpb.Credit{Bytes: uint32(d.owed)}
	d.owed = 0
	return &pluginpb.Frame{Id: id, Body: &pluginpb.Frame_Credit{Credit: credit}}
}

// nudge puts a token into a channel of capacity one.
func nudge(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// inbox is what has come for one session, feed or request. The stream's reader puts without ever waiting, one
// goroutine takes; the sender's window is what bounds it.
type inbox struct {
	wake chan struct{} // holds a token when something was put, or the end has come

	mu    sync.Mutex // guards what follows
	held  []delivery
	taken int // so many at the front of held are gone
	cost  int // of all that is held
	err   error
	hold  sdk.Hold // has the cost; nil in a plugin
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

// charge makes the inbox keep a hold at its cost.
func (b *inbox) charge(hold sdk.Hold) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hold = hold
	b.addCost(0)
}

// addCost changes the cost. The caller holds mu.
func (b *inbox) addCost(bytes int) {
	if b.cost += bytes; b.hold != nil {
		b.hold.Note(sdk.ForWork, b.cost) // the operations are complete, and wait for the server
	}
}

// put adds a delivery and returns the cost of all that is held.
func (b *inbox) put(d delivery) int {
	b.mu.Lock()
	b.held = append(b.held, d)
	b.addCost(d.cost)
	cost := b.cost
	b.mu.Unlock()
	nudge(b.wake)
	return cost
}

// left is the cost of what nobody has taken.
func (b *inbox) left() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cost
}

// end makes take return err once it has given what is held. Only the first end counts.
func (b *inbox) end(err error) {
	b.mu.Lock()
	if b.err == nil {
		b.err = err
	}
	b.mu.Unlock()
	nudge(b.wake)
}

// take waits for a delivery, for the end, or until ctx ends.
func (b *inbox) take(ctx context.Context) (delivery, error) {
	for {
		if d, ok, err := b.poll(); ok || err != nil {
			return d, err
		}
		select {
		case <-b.wake:
		case <-ctx.Done():
			return delivery{}, context.Cause(ctx)
		}
	}
}

func (b *inbox) poll() (d delivery, ok bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.held) == 0 {
		return delivery{}, false, b.err
	}
	d, b.held[b.taken] = b.held[b.taken], delivery{}
	if b.taken++; 2*b.taken >= len(b.held) { // what is left moves to the front, so that the array is used again
		b.held, b.taken = slices.Delete(b.held, 0, b.taken), 0
	}
	if len(b.held) == 0 && cap(b.held) > batch {
		b.held = nil // an idle session does not keep the array of a burst
	}
	b.addCost(-d.cost)
	return d, true, nil
}

// cargo is how a list of something goes to the plugin: in frames, each of which is counted when it is sent.
type cargo[T any] struct {
	size   func(*T) int // about what one takes in a frame
	encode func(id uint64, list []T) ([]byte, error)
	count  func(cost int, list []T)
}

// forwardAll sends what next gives until it fails or ctx ends, and returns why. It takes nothing while the plugin's
// window is used up.
func forwardAll[T any](ctx context.Context, b *border, s *served, next func(context.Context, []T) (int, error),
	c cargo[T]) error {
	got := make([]T, batch)
	for {
		if err := s.down.wait(ctx); err != nil {
			return err
		}
		n, err := next(ctx, got)
		if sent := sendAll(ctx, b, s, got[:n], c); sent != nil {
			return sent
		}
		if err != nil {
			return because(ctx, err)
		}
	}
}

// sendAll sends a list in frames of about frameGoal, each of which waits for room in the plugin's window before it is
// encoded. So a feed that is not read holds only references to the change log, and a session is charged with the rest.
func sendAll[T any](ctx context.Context, b *border, s *served, list []T, c cargo[T]) error {
	unsent := 0
	if s.unsent != nil {
		for i := range list {
			unsent += c.size(&list[i])
		}
		defer s.unsent.Note(sdk.ForReply, 0)
	}
	for len(list) > 0 {
		if s.unsent != nil {
			s.unsent.Note(sdk.ForReply, unsent)
		}
		n, total := 0, 0
		for n < len(list) && total < frameGoal {
			total += c.size(&list[n])
			n++
		}
		err := s.down.wait(ctx)
		if err == nil && total >= largeFrame {
			err = b.link.awaitRoom(ctx)
		}
		if err != nil {
			return err
		}
		encoded, err := c.encode(s.id, list[:n])
		if err != nil {
			return err
		}
		s.down.take(len(encoded))
		c.count(len(encoded), list[:n])
		if err := b.link.send(ctx, encoded); err != nil {
			return err
		}
		clear(list[:n])
		list, unsent = list[n:], unsent-total
	}
	return nil
}

// because prefers the reason that ctx was ended for over what was made of it.
func because(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// received gives out what has come, frame by frame, and gives the core its window back for those that are used up.
type received[T any] struct {
	remote *remote
	call   *call
	open   func(delivery) []T
	rest   []T
	cost   int // of the frame that rest is of
	debt   debt
}

func (r *received[T]) next(ctx context.Context, dst []T) (int, error) {
	for len(r.rest) == 0 {
		d, err := r.call.in.take(ctx)
		if err != nil {
			return 0, err
		}
		r.rest, r.cost = r.open(d), d.cost
	}
	n := copy(dst, r.rest)
	r.rest = r.rest[n:]
	if len(r.rest) > 0 {
		return n, nil
	}
	if credit := r.debt.add(r.call.id, r.cost); credit != nil {
		_ = r.remote.link.tell(r.remote.life, credit) // a stream that is lost is told by the next take
	}
	return n, nil
}
