package filesync

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"
)

// The time before the same rejected changes get another check doubles between these. Each check shows them for a moment.
const firstRecheck, longestRecheck = 10 * time.Second, 5 * time.Minute

// rejection is a set of changes that has failed the check.
type rejection struct {
	changes [sha256.Size]byte
	err     error
	pause   time.Duration
	until   time.Time // of the next check
}

// put makes the named entries as wanted, if they pass the check. The map must contain the ancestors of each name.
func (w *writer) put(ctx context.Context, wanted map[string]entry) (Report, error) {
	p, err := newPlan(w.dir, wanted)
	if err != nil {
		return Report{}, err
	}
	if w.Check == nil || p.empty() && w.dir.checked {
		err = w.dir.write(p, w.Command != nil, nil)
	} else {
		err = w.try(ctx, p)
	}
	if err != nil {
		return Report{}, err
	}
	w.rejected = rejection{}
	return Report{Written: len(p.create), Removed: len(p.remove)}, nil
}

// try executes a plan with the check, unless the check has just rejected the same changes.
func (w *writer) try(ctx context.Context, p *plan) error {
	r := &w.rejected
	if changes := p.digest(); changes != r.changes {
		*r = rejection{changes: changes}
	}
	if time.Now().Before(r.until) {
		return r.err
	}
	return w.dir.write(p, w.Command != nil, func() error {
		err := w.run(ctx, w.Check)
		switch {
		case err == nil:
			return nil
		case p.empty():
			r.err = fmt.Errorf("%w; no file has changed, so there is nothing to undo", err)
		default:
			r.err = fmt.Errorf("%w; the change is undone", err)
		}
		r.pause = min(max(2*r.pause, firstRecheck), longestRecheck)
		r.until = time.Now().Add(r.pause)
		return r.err
	})
}

// digest identifies the changes of a plan.
func (p *plan) digest() [sha256.Size]byte {
	h := sha256.New()
	for _, s := range p.steps() {
		data := p.wanted[s.Name].data
		fmt.Fprintf(h, "%q %q %d\n", s.Name, s.Becomes, len(data))
		h.Write(data)
	}
	return [sha256.Size]byte(h.Sum(nil))
}
