package revisions

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// A batch of events ends with the revision that passes one of these limits.
const (
	batchBytes   = 1 << 20 // of its keys and data
	batchEvents  = 1000
	batchScanned = 1 << 14 // events that were looked at
)

// scannedPerRead is the number of events for which a block or a summary counts that the search for a deferred value reads.
const scannedPerRead = 32

const (
	eventBytes = 400       // about the memory of an event in a batch and in the reply made of it, beside its key and data
	maxCopied  = 256 << 10 // bytes of an event that a batch copies; a larger one fills much of its page
)

// extent says which revisions of a root a member has at one moment.
type extent struct {
	history      *history // nil if the root has none
	revision     int64
	floor, first int64    // see history.floors
	begin        position // the events before it are being fetched
	bytes        int64
	fetched      <-chan struct{} // closed when that may have changed
}

// extent returns that of a root with a newest revision. The caller holds the state.
func (k *Archive) extent(root sdk.KeyRoot, revision int64) extent {
	k.mu.Lock()
	defer k.mu.Unlock()
	x := extent{history: k.roots[root], revision: revision, fetched: k.changed}
	h := x.history
	if h == nil {
		h = &history{base: revision}
	}
	x.floor, x.first = h.floors()
	x.begin, x.bytes = h.begin, h.bytes
	return x
}

// await waits until the fetcher has news.
func (x *extent) await(ctx context.Context) error {
	select {
	case <-x.fetched:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Status returns the oldest revision of a root that can be read, and about the bytes of the earlier revisions. The caller
// holds the state, and passes its revision.
func (k *Archive) Status(root sdk.KeyRoot, revision int64) (floor, bytes int64) {
	x := k.extent(root, revision)
	return x.floor, x.bytes
}

// Events implements the method KeyEvents of sdk.Host. The caller must not hold the state.
func (k *Archive) Events(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	page, err := k.events(ctx, root, span, from, 0, false)
	return page.KeyEvents, err
}

// EventPage implements sdk.Host. The caller must not hold the state.
func (k *Archive) EventPage(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from, offset int64) (sdk.KeyEventPage, error) {
	return k.events(ctx, root, span, from, max(offset, 0), true)
}

func (k *Archive) events(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from, offset int64, splits bool) (batch sdk.KeyEventPage, err error) {
	from = max(from, 1)
	for start := (position{max(from-1, 1), offset}); err == nil; {
		var x extent
		k.cfg.Store.View(func(s *fsm.State) {
			if view := tree.Keys(s.Tree, root); view != nil {
				x = k.extent(root, view.Revision())
			} else {
				err = sdk.CodeNoNode
			}
			batch.KeyEvents = sdk.KeyEvents{Revision: x.revision, Zxid: s.Zxid}
		})
		switch {
		case err != nil:
		case from < x.first:
			err = &sdk.KeysCompactedError{Floor: x.first}
		case start.revision >= x.revision:
			return batch, nil
		case start.before(x.begin):
			err = x.await(ctx)
		default:
			s := scan{archive: k, history: x.history, at: start, probe: probeOf(span)}
			if batch.Events, err = s.collect(ctx, root, span, &x, splits); err == nil {
				batch.Revision, batch.Offset = s.at.revision, s.at.part
				return batch, nil
			} else if errors.Is(err, errGap) {
				err = nil
			}
		}
	}
	return sdk.KeyEventPage{}, err
}

// collect returns the next batch of the events in a span. With splits, it ends within a revision at twice the limits.
func (s *scan) collect(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, x *extent, splits bool) (events []sdk.KeyEvent, err error) {
	var unfound error
	bytes, scanned, meter := 0, 0, budget.MeterOf(ctx)
	err = s.run(ctx, x.revision, func(e *event) bool {
		if e.at.part == 0 && (bytes >= batchBytes || len(events) >= batchEvents || scanned >= batchScanned) {
			return false
		}
		if splits && (bytes >= 2*batchBytes || len(events) >= 2*batchEvents) {
			return false
		}
		scanned += 1 + max(len(e.after.Data), len(e.before.Data))>>10
		if !span.Has(e.after.Key) {
			return true
		}
		found := sdk.KeyEvent{Key: e.after}
		if e.deferred {
			later := search{scan: scan{s.archive, s.history, position{e.at.revision, e.at.part + 1}, hashOf(e.after.Key)}, event: e}
			found.Key.Data, unfound = later.findValue(ctx, root)
			scanned += later.reads * scannedPerRead
			if unfound != nil {
				return false
			}
		}
		bytes += len(e.after.Key) + len(found.Key.Data)
		if e.before.Writes > 0 && e.revision() > x.floor {
			found.Previous = new(e.before)
			bytes += len(e.before.Data)
		}
		refused := detach(&found, meter)
		events = append(events, found)
		return refused == nil
	})
	return events, cmp.Or(err, unfound, meter.Err())
}

// detach reserves the memory of an event and of its encoded copy. It then copies a small event out of its page, because a
// reader that waits would keep the whole page in memory.
func detach(e *sdk.KeyEvent, meter *budget.Meter) error {
	size := len(e.Key.Key) + len(e.Key.Data)
	if e.Previous != nil {
		size += len(e.Previous.Data)
	}
	err := meter.Add(eventBytes + 2*size)
	if err != nil || size > maxCopied {
		return err
	}
	e.Key.Key, e.Key.Data = strings.Clone(e.Key.Key), slices.Clone(e.Key.Data)
	if e.Previous != nil {
		e.Previous.Key, e.Previous.Data = e.Key.Key, slices.Clone(e.Previous.Data)
	}
	return nil
}
