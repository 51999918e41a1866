package revisions

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// A history remembers some true claims, so that only the first page of a list needs a search.
const (
	maxProven      = 64
	maxProvenBytes = 4 << 10 // of the span of one claim
)

// Undeleted claims that no key of a span was deleted after one revision and up to another.
type Undeleted struct {
	Span         sdk.KeySpan
	After, Until int64
}

func (u Undeleted) covers(e *event) bool {
	return u.After < e.revision() && e.revision() <= u.Until && u.Span.Has(e.after.Key)
}

// implies reports whether a true claim proves a claim about one of its keys, or about the rest of its range.
func (u Undeleted) implies(other Undeleted) bool {
	within := u.Span.Has(other.Span.Start) && (other.Span.Single() || other.Span.End == u.Span.End)
	return within && u.After <= other.After && other.Until <= u.Until
}

// CheckUndeleted returns a *sdk.KeysCompactedError unless the events prove all claims. The caller must not hold the state.
func (k *Archive) CheckUndeleted(ctx context.Context, root sdk.KeyRoot, claims []Undeleted) error {
	if len(claims) == 0 {
		return nil
	}
	first := slices.MinFunc(claims, func(a, b Undeleted) int { return cmp.Compare(a.After, b.After) })
	s, err := k.scanAfter(ctx, root, first.After)
	if err != nil {
		return err
	}
	return s.prove(ctx, claims)
}

// prove works like CheckUndeleted with a scan that begins at the oldest claim.
func (s *scan) prove(ctx context.Context, claims []Undeleted) error {
	if s.archive.hasProven(s.history, claims) {
		return nil
	}
	until := int64(0)
	var ranges []Undeleted
	byKey := make(map[string][]Undeleted)
	for _, claim := range claims {
		until = max(until, claim.Until)
		if claim.Span.Single() {
			byKey[claim.Span.Start] = append(byKey[claim.Span.Start], claim)
		} else {
			ranges = append(ranges, claim)
		}
	}
	if len(claims) == 1 {
		s.probe = probeOf(claims[0].Span)
	}
	err := s.run(ctx, until, func(e *event) bool {
		covers := func(claim Undeleted) bool { return claim.covers(e) }
		refutes := e.endsKey() && (slices.ContainsFunc(byKey[e.after.Key], covers) || slices.ContainsFunc(ranges, covers))
		return !refutes
	})
	if errors.Is(err, errGap) || err == nil && s.at.revision < until {
		return &sdk.KeysCompactedError{Floor: until}
	}
	if err == nil {
		s.archive.noteProven(s.history, ranges)
	}
	return err
}

// hasProven reports whether earlier searches prove all claims.
func (k *Archive) hasProven(h *history, claims []Undeleted) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, claim := range claims {
		if !slices.ContainsFunc(h.proven, func(proven Undeleted) bool { return proven.implies(claim) }) {
			return false
		}
	}
	return true
}

// noteProven remembers true claims instead of the oldest claims.
func (k *Archive) noteProven(h *history, claims []Undeleted) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, claim := range claims {
		if len(claim.Span.Start)+len(claim.Span.End) <= maxProvenBytes {
			h.proven = append(h.proven, claim)
		}
	}
	h.proven = slices.Delete(h.proven, 0, max(len(h.proven)-maxProven, 0))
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
