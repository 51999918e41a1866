package revisions

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// maxSearched limits the events that CheckUndeleted looks at. Each KiB of a value counts as an event.
const maxSearched = 1 << 18

// Undeleted claims that no key of a span was deleted after one revision and up to another.
type Undeleted struct {
	Span         sdk.KeySpan
	After, Until int64
}

func (u Undeleted) covers(e *event) bool {
	return u.After < e.revision() && e.revision() <= u.Until && u.Span.Has(e.after.Key)
}

// CheckUndeleted returns a *sdk.KeysCompactedError unless the events prove all claims. The caller must not hold the state.
func (k *Archive) CheckUndeleted(ctx context.Context, root sdk.KeyRoot, claims []Undeleted) error {
	if len(claims) == 0 {
		return nil
	}
	after, until := int64(math.MaxInt64), int64(0)
	var ranges []Undeleted
	byKey := make(map[string][]Undeleted)
	for _, claim := range claims {
		after, until = min(after, claim.After), max(until, claim.Until)
		if claim.Span.Single() {
			byKey[claim.Span.Start] = append(byKey[claim.Span.Start], claim)
		} else {
			ranges = append(ranges, claim)
		}
	}
	s, err := k.scanAfter(ctx, root, after)
	if err != nil {
		return err
	}
	if len(claims) == 1 {
		s.probe = probeOf(claims[0].Span)
	}
	searched := 0
	err = s.run(ctx, until, func(e *event) bool {
		searched += 1 + max(len(e.after.Data), len(e.before.Data))>>10
		covers := func(claim Undeleted) bool { return claim.covers(e) }
		refutes := e.endsKey() && (slices.ContainsFunc(byKey[e.after.Key], covers) || slices.ContainsFunc(ranges, covers))
		return !refutes && searched < maxSearched
	})
	if errors.Is(err, errGap) || err == nil && s.at.revision < until {
		return &sdk.KeysCompactedError{Floor: until}
	}
	return err
}

// endsKey reports whether an event deletes its key. The same transaction may have created the key again.
func (e *event) endsKey() bool {
	return e.before.Writes > 0 && (e.after.Writes == 0 || e.after.Created != e.before.Created)
}

// scanAfter returns a scan that begins after a revision. It waits while the archive fetches those events.
func (k *Archive) scanAfter(ctx context.Context, root sdk.KeyRoot, revision int64) (*scan, error) {
	for start := (position{revision, 0}); ; {
		var x extent
		k.cfg.Store.View(func(s *fsm.State) {
			if view := tree.Keys(s.Tree, root); view != nil {
				x = k.extent(root, view.Revision())
			}
		})
		if x.history == nil || revision+1 < x.first {
			return nil, &sdk.KeysCompactedError{Floor: x.floor}
		}
		if !start.before(x.begin) {
			return &scan{archive: k, history: x.history, at: start}, nil
		}
		if err := x.await(ctx); err != nil {
			return nil, err
		}
	}
}
