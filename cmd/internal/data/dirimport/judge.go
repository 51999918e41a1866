package dirimport

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

const (
	maxRefusals = 100       // each takes a request
	batchBytes  = 512 << 10 // of a transaction of a split import
)

// judge lets the server validate a transaction, and notes the refusals of rules.
func (im *Import) judge(ctx context.Context, t transaction) error {
	return im.findRefusals(t, func(t transaction) (*Change, error) { return im.send(ctx, t, true) })
}

// findRefusals notes the refusals of rules. A trial names only the first, so findRefusals tries again without that change.
func (im *Import) findRefusals(t transaction, try func(transaction) (*Change, error)) error {
	for len(im.refused) < maxRefusals {
		if t.changes = slices.DeleteFunc(slices.Clone(t.changes), isRefused); len(t.changes) == 0 {
			break
		}
		c, err := try(t)
		refusal, ok := errors.AsType[*sdk.Refusal](err)
		if !ok || c == nil || refusal.Validator == "" {
			return err
		}
		if c.Do != remove && c.data == nil && len(c.node.children) > 0 {
			c.data = []byte("{}") // for a module that demands JSON even of a parent, as in 'grove create --parents'
			continue
		}
		c.Rule, c.Reason = refusal.Validator, refusal.Reason
		im.refused = append(im.refused, c)
	}
	return nil
}

func isRefused(c *Change) bool { return c != nil && (c.Rule != "" || isRefused(c.parent)) }

// refusal returns the error for the changes that rules have refused, or nil.
func (im *Import) refusal() error {
	switch count := len(im.refused); count {
	case 0:
		return nil
	case 1:
		return errors.New(im.refused[0].Refusal())
	case maxRefusals:
		return fmt.Errorf("rules refuse %s and at least %d more", im.refused[0].Name(), count-1)
	default:
		return fmt.Errorf("rules refuse %s and %d more", im.refused[0].Name(), count-1)
	}
}

// Refusal names the file, the rule that has refused it, and the reason.
func (c *Change) Refusal() string {
	return fmt.Sprintf("%s: refused by %s: %s", c.Name(), c.Rule, c.Reason)
}

// split halves the changes until each part fits in a transaction, and judges each part.
func (im *Import) split(ctx context.Context, changes []*Change) ([]transaction, error) {
	t := transaction{changes: changes}
	if ops, _ := t.ops(); len(changes) == 1 || sizeOf(ops) <= batchBytes {
		trial := transaction{changes: slices.Clone(changes)}
		for parent := changes[0].parent; parent != nil; parent = parent.parent {
			trial.changes = slices.Insert(trial.changes, 0, parent)
		}
		switch err := im.judge(ctx, trial); {
		case err == nil, errors.Is(err, errConflict): // a delete may need the deletes of an earlier part
			return []transaction{t}, nil
		case !errors.Is(err, errTooLarge):
			return nil, err
		case len(changes) == 1:
			return nil, fmt.Errorf("%s, with %d bytes, is %w", changes[0].Name(), len(changes[0].data), err)
		}
	}
	first, err := im.split(ctx, changes[:len(changes)/2])
	if err != nil {
		return nil, err
	}
	second, err := im.split(ctx, changes[len(changes)/2:])
	return append(first, second...), err
}

// divide returns the transactions that apply a change, after the server has validated all of them.
func (im *Import) divide(ctx context.Context, whole transaction) ([]transaction, error) {
	err := im.judge(ctx, whole)
	switch {
	case !errors.Is(err, errTooLarge):
		return []transaction{whole}, err
	case im.Split:
		return im.split(ctx, whole.changes)
	}
	largest := slices.MaxFunc(whole.changes, func(a, b *Change) int { return len(a.data) - len(b.data) })
	if _, alone := im.split(ctx, []*Change{largest}); errors.Is(alone, errTooLarge) {
		return nil, alone
	}
	largest.Rule, largest.Reason, im.refused = "", "", nil // a rule may have missed the other files
	return nil, fmt.Errorf("the change is %w; --split allows several transactions", err)
}
