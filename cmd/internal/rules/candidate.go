package rules

import (
	"context"
	"encoding/json"

	"github.com/grove-coordination/grove/core/admit"
)

// A Candidate returns a rule as a change would store it.
type Candidate func() (admit.Rule, error)

// New returns the candidate for a rule that is described in full.
func (v *Vetting) New(r admit.Rule) Candidate {
	return func() (admit.Rule, error) {
		vetted := r
		err := v.Accept(&vetted)
		return vetted, err
	}
}

// Changed returns the candidate that [Edit] or [Upgrade] would store for a change of an installed rule.
func Changed(ctx context.Context, c Session, name string, change Change) Candidate {
	return func() (r admit.Rule, err error) {
		current, _, err := c.Get(ctx, Named{Name: name}.Path())
		if err != nil {
			return r, err
		}
		next, err := change(current)
		if err != nil {
			return r, err
		}
		err = json.Unmarshal(next, &r)
		r.Before, r.Previous = nil, ""
		return r, err
	}
}

// Keep is the [Change] that leaves a rule as it is.
func Keep(current []byte) ([]byte, error) { return current, nil }

// ToMode returns the change that switches a rule to enforce, warn, audit or off.
func ToMode(mode string) Change {
	return func(current []byte) ([]byte, error) { return withMode(current, mode) }
}
