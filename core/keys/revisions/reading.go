package revisions

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// maxLocked is the number of revisions, and of changed keys, that a view may look at while its reader holds the state.
const maxLocked = 2048

// The first past of a range keeps a page of undos, but at least leastWanted. Each further one keeps wantedGrowth times more.
const (
	leastWanted  = 32
	wantedGrowth = 4
	mostWanted   = math.MaxInt32 / wantedGrowth
)

// Reading serves one transaction that reads earlier revisions. Only its evaluation shows which keys it needs, and that may
// hold the state. So a view notes what is not in memory and gives a wrong answer, and Finish loads that and asks for another
// attempt. An attempt calls Begin, evaluates with the views of At, and calls Finish. One goroutine uses a Reading.
type Reading struct {
	Meter *budget.Meter // reserves the pasts and the data that it loads; may be nil
	// CheckData is asked before the values that Finish loads grow to some bytes. Its error ends the reading. It may be nil.
	CheckData func(bytes int) error

	archive *Archive
	root    sdk.KeyRoot
	allData bool // the evaluation looks at data
	page    int  // the keys that its first attempt at a range expects to need
	pasts   []*past

	// of the present attempt
	extent
	ctx    context.Context // nil while the reader holds the state
	missed bool
}

// Read begins a reading, which must be closed.
func (k *Archive) Read(root sdk.KeyRoot, txn *sdk.KeyTxn) *Reading {
	page := int64(leastWanted)
	for step := range txn.Steps {
		page = max(page, min(step.Query.Limit, mostWanted)+1)
		if needsEveryKey(step) {
			page = max(page, mostWanted)
		}
	}
	return &Reading{archive: k, root: root, allData: looksAtData(txn), page: int(page)}
}

// needsEveryKey reports whether a step gets a range, and cannot stop before its end.
func needsEveryKey(step *sdk.KeyStep) bool {
	q := &step.Query
	return step.Kind == sdk.KeyGet && !step.Span.Single() && !q.CountOnly && (q.Limit == 0 || q.SortBy != sdk.KeyName || q.Descending)
}

func looksAtData(txn *sdk.KeyTxn) bool {
	looks := func(step sdk.KeyStep) bool {
		return step.KeepData || step.Query.SortBy == sdk.KeyData || step.Kind == sdk.KeyNested && looksAtData(step.Txn)
	}
	return slices.ContainsFunc(txn.If, func(c sdk.KeyComparison) bool { return c.Field == sdk.KeyData }) ||
		slices.ContainsFunc(txn.Then, looks) || slices.ContainsFunc(txn.Else, looks)
}

// Close keeps what the next page of a list can use.
func (r *Reading) Close() {
	for _, p := range r.pasts {
		p.meter, p.reserved = nil, 0
		if !p.span.Single() && !p.allData && !p.spoiled {
			r.archive.keepPast(p)
		}
	}
}

// BeginLocked begins an attempt at the newest revision. The caller holds the state until the evaluation ends.
func (r *Reading) BeginLocked(newest int64) {
	r.extent, r.ctx = r.archive.extent(r.root, newest), nil
	r.pasts = slices.DeleteFunc(r.pasts, func(p *past) bool { return p.history != r.history })
}

// Begin works like BeginLocked for a caller that releases the state before the evaluation.
func (r *Reading) Begin(ctx context.Context, newest int64) {
	r.BeginLocked(newest)
	r.ctx = ctx
}

// At returns the view of an earlier revision. Newest is the view of the revision at which the attempt began.
func (r *Reading) At(newest keys.View, revision int64) (keys.View, error) {
	if revision < r.floor {
		return nil, &sdk.KeysCompactedError{Floor: r.floor}
	}
	return &view{r, newest, revision}, nil
}

// past returns a past that has reached the newest revision, or nil if the attempt has failed. A new one keeps the wanted
// number of undos.
func (r *Reading) past(revision int64, span sdk.KeySpan, wanted int) *past {
	fits := func(p *past) bool {
		return p.history == r.history && p.revision == revision && p.allData == r.allData && p.covers(span) &&
			!(position{r.revision, 0}).before(p.at)
	}
	var p *past
	ctx := r.ctx
	if i := slices.IndexFunc(r.pasts, fits); i >= 0 {
		p = r.pasts[i]
	} else {
		if p, ctx = r.archive.takePast(fits), nil; p == nil { // a long scan belongs into Finish, where it holds up no other reader
			span = sdk.KeySpan{Start: strings.Clone(span.Start), End: strings.Clone(span.End)}
			p = &past{scan: scan{r.archive, r.history, position{revision, 0}, probeOf(span)}, revision: revision, span: span, allData: r.allData}
		}
		p.meter = r.Meter
		p.want(wanted)
		r.pasts = append(r.pasts, p)
	}
	near := r.ctx != nil || p.settled() || r.revision-p.at.revision <= maxLocked
	if !near || p.advance(ctx, r.revision) != nil || !p.covers(span) || r.exceedsRoom() || r.ctx == nil && p.undos.Len() > maxLocked {
		r.missed = true
		return nil
	}
	return p
}

// exceedsRoom reports whether the pasts of ranges take too much memory. A page of a list can need two full ones.
func (r *Reading) exceedsRoom() bool {
	room := r.archive.pastRoom() / 2 * 5
	for _, p := range r.pasts {
		if !p.span.Single() {
			room -= p.bytes
		}
	}
	return room < 0
}

// ErrAgain says that an attempt has failed, and that the next one has what it lacked.
var ErrAgain = errors.New("the reading needs another attempt")

// Finish ends an attempt with the outcome of its evaluation, and completes the result. The caller must not hold the state.
func (r *Reading) Finish(ctx context.Context, result *sdk.KeyResult, err error) error {
	switch {
	case r.Meter.Err() != nil:
		return r.Meter.Err()
	case r.missed:
		r.missed = false
		if err = r.load(ctx); err == nil {
			return ErrAgain
		}
	case err == nil:
		err = r.fill(ctx, result)
	}
	if errors.Is(err, errGap) {
		for _, p := range r.pasts {
			_ = r.Meter.Add(-p.reserved) // the meter keeps an error
		}
		r.pasts = nil // they may point into the gap
		return ErrAgain
	}
	return err
}

// load brings all pasts to the revision of the attempt. It fails if together they take too much memory.
func (r *Reading) load(ctx context.Context) error {
	for _, p := range r.pasts {
		if p.revision < r.floor { // the next attempt says so
			continue
		}
		if !p.settled() && p.at.before(r.begin) {
			return r.await(ctx)
		}
		if err := p.advance(ctx, r.revision); err != nil {
			return err
		}
		if r.exceedsRoom() {
			return sdk.CodeTooLarge
		}
	}
	return ctx.Err()
}

// fill gives the keys of a result the data that the pasts have not kept.
func (r *Reading) fill(ctx context.Context, result *sdk.KeyResult) error {
	type hole struct {
		key *sdk.Key
		at  position
	}
	var holes []hole
	eachKey(result, func(key *sdk.Key) {
		for i := 0; isUnloaded(key.Data) && i < len(r.pasts); i++ {
			if u, _ := r.pasts[i].undos.Get(key.Key); u != nil && u.Modified == key.Modified {
				holes = append(holes, hole{key, u.at})
				return
			}
		}
	})
	slices.SortFunc(holes, func(a, b hole) int { return a.at.compare(b.at) })
	loaded := 0
	for _, h := range holes {
		var refused error
		s := scan{archive: r.archive, history: r.history, at: h.at}
		err := s.run(ctx, h.at.revision+1, func(e *event) bool {
			loaded += len(e.before.Data)
			if r.CheckData != nil {
				refused = r.CheckData(loaded)
			}
			if refused == nil && r.Meter.Add(len(e.before.Data)) == nil {
				h.key.Data = bytes.Clone(e.before.Data)
			}
			return false
		})
		err = cmp.Or(err, refused, r.Meter.Err())
		if err != nil {
			return err
		}
	}
	return nil
}

func eachKey(result *sdk.KeyResult, visit func(*sdk.Key)) {
	for _, step := range result.Steps {
		for i := range step.Keys {
			visit(&step.Keys[i])
		}
		if step.Txn != nil {
			eachKey(step.Txn, visit)
		}
	}
}

// view has the keys at an earlier revision: those of the newest, with the later events undone.
type view struct {
	reading  *Reading
	newest   keys.View
	revision int64
}

// Revision implements keys.View.
func (v *view) Revision() int64 { return v.revision }

// Get implements keys.View.
func (v *view) Get(name string) (sdk.Key, bool) {
	if key, found := v.newest.Get(name); found && key.Modified <= v.revision {
		return key, true
	}
	if p := v.reading.past(v.revision, sdk.KeySpan{Start: name}, 1); p != nil {
		if u, _ := p.undos.Get(name); u != nil && u.Writes > 0 {
			return u.Key, true
		}
	}
	return sdk.Key{}, false
}

// Count implements keys.View.
func (v *view) Count(span sdk.KeySpan) int64 {
	if p := v.reading.past(v.revision, span, v.reading.page); p != nil {
		return p.count(v.newest, span)
	}
	return 0
}

// Ascend implements keys.View.
func (v *view) Ascend(span sdk.KeySpan, yield func(sdk.Key) bool) {
	for wanted := v.reading.page; ; wanted = min(wanted, mostWanted) * wantedGrowth {
		p := v.reading.past(v.revision, span, wanted)
		if p == nil || !p.ascend(v.newest, span, yield) || p.cut == "" {
			return
		}
		span.Start = p.cut
	}
}
