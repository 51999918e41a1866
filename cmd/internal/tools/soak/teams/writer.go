package teams

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// writeEvery is the pause between two writes of a writer, and the shortest between two attempts to connect.
const writeEvery = time.Second

// writer counts up in one node.
type writer struct {
	user
	path string

	sent, acknowledged atomic.Int64 // the latest numbers
	failed             sync.Map     // has the numbers of all writes that were not acknowledged

	// Only the writer's goroutine uses these.
	generation int64          // of the space, when the last acknowledged write was sent
	unanswered map[int64]bool // the numbers of writes that may be applied at any time
	lastRead   int64
}

// use writes and reads until the connection fails.
func (w *writer) use(ctx context.Context, c conn) error {
	for {
		if err := w.step(ctx, c); err != nil {
			return err
		}
		if !sleep.For(ctx, writeEvery/2+rand.N(writeEvery)) {
			return ctx.Err()
		}
	}
}

func (w *writer) step(ctx context.Context, c conn) error {
	w.team.inUse.RLock()
	defer w.team.inUse.RUnlock()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := w.readBack(ctx, c); err != nil {
		return err
	}
	if w.sent.Load()%8 == 0 {
		if err := w.tryForbidden(ctx, c); err != nil {
			return err
		}
	}
	return w.write(ctx, c)
}

// readBack checks that the node has the last acknowledged write, or one without an answer.
func (w *writer) readBack(ctx context.Context, c conn) error {
	data, err := c.get(ctx, w.path)
	if err != nil {
		return err
	}
	got, want := decode(data), w.acknowledged.Load()
	w.lastRead = got.Number
	if want > 0 && w.generation == w.team.generation.Load() {
		w.note(Writes, got.Number == want || w.unanswered[got.Number], "read %q after write %d was acknowledged", data, want)
	}
	if got.Number > 0 {
		w.note(Rules, got.Filled && got.Padding == "", "read %.100q, which has not passed both rules", data)
	}
	return nil
}

func (w *writer) write(ctx context.Context, c conn) error {
	number, generation := w.sent.Add(1), w.team.generation.Load()
	if err := c.put(ctx, w.path, value{Team: w.team.name, Number: number}.encode()); err != nil {
		w.unanswered[number] = true
		w.failed.Store(number, true)
		return err
	}
	w.generation = generation
	delete(w.unanswered, w.lastRead) // that write was applied before this one
	w.acknowledged.Store(number)
	w.successes.Add(1)
	return nil
}

// acknowledgedBetween returns the acknowledged writes between two that were sent.
func (w *writer) acknowledgedBetween(after, before int64) (numbers []int64) {
	for number := after + 1; number < before; number++ {
		if _, failed := w.failed.Load(number); !failed {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// tryForbidden reads the node of another team, and writes a value that the module must refuse. It returns any error
// but the refusals, so the writer makes no progress until it has got them.
func (w *writer) tryForbidden(ctx context.Context, c conn) error {
	other := w.team.neighbour().node(w.protocol.name)
	data, answer := c.get(ctx, other)
	if err := noPermission.unexpected(answer); err != nil && len(data) == 0 {
		return err
	}
	w.note(Privacy, len(data) == 0, "read %q from %s", data, other)
	if s, ok := c.(searcher); ok {
		found, answer := s.search(ctx, other)
		if err := noPermission.unexpected(answer); err != nil && len(found) == 0 {
			return err
		}
		w.note(Privacy, len(found) == 0, "found %s with %v", other, found)
	}
	answer = c.put(ctx, w.path, value{Team: w.team.name, Padding: strings.Repeat("x", moduleLimit)}.encode())
	if err := byModule.unexpected(answer); err != nil {
		return err
	}
	w.note(Rules, answer != nil, "wrote a value that the module refuses")
	return nil
}
