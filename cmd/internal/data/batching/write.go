package batching

import (
	"errors"
	"fmt"
	"slices"
)

// maxDrops limits how often a group is sent again without its refused change, which keeps the cost of a pass linear.
const maxDrops = 8

// Write makes every change that the rules accept. It keeps the given order until a rule refuses a transaction. Then it
// tries other orders until none of them makes progress. A refusal is not an error, except for ErrStopped.
//
// Without SkipRefused, a refusal postpones the remaining deletes, because a refused node may replace a deleted node.
func (j *Job) Write() error {
	w := writer{Job: j, failed: make(map[string]bool)}
	if j.DeleteLast && w.hasDeletes() {
		return w.writeRest()
	}
	for rest := singles(j.pending()); len(rest) > 0; {
		n := j.fitting(rest, len(rest))
		if _, err := w.apply(slices.Concat(rest[:n]...)); IsRefusal(err) && j.failsInAnyOrder() {
			return ErrStopped
		} else if isAvoidable(err) {
			return w.writeRest()
		} else if err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

func isAvoidable(err error) bool { return IsRefusal(err) || errors.Is(err, ErrTooLarge) }

type writer struct {
	*Job
	applied int             // transactions
	failed  map[string]bool // the groups that have failed since the last applied transaction

	postponesDeletes bool
}

func (w *writer) removes(i int) bool { return w.changes[i].removes() }

func (w *writer) hasDeletes() bool { return slices.ContainsFunc(w.pending(), w.removes) }

// allowed returns the changes of a batch that may be sent now.
func (w *writer) allowed(batch []int) []int {
	if w.postponesDeletes {
		batch = slices.DeleteFunc(slices.Clone(batch), w.removes)
	}
	return w.possible(batch)
}

// writeRest reorders the pending changes. Postponed deletes share one transaction with the refused changes, which may need
// them. That transaction is divided only if it is too large and no change is refused.
func (w *writer) writeRest() error {
	w.postponesDeletes = !w.SkipRefused && w.hasDeletes()
	if err := w.reorder(); err != nil || !w.postponesDeletes {
		return err
	}
	rest := w.pending()
	switch at, err := w.apply(rest); {
	case IsRefusal(err) && at >= 0:
		w.refused[rest[at]] = err
		return nil
	case isAvoidable(err) && len(w.refused) > 0:
		return nil
	case !errors.Is(err, ErrTooLarge):
		return err
	}
	w.postponesDeletes = false
	return w.reorder()
}

func (w *writer) apply(batch []int) (failed int, err error) {
	if len(batch) == 0 {
		return -1, nil
	}
	if failed, err = w.send(batch); err != nil {
		return failed, err
	}
	for _, i := range batch {
		w.done[i] = true
		delete(w.refused, i)
	}
	w.applied, w.failed = w.applied+1, make(map[string]bool)
	return -1, nil
}

func (w *writer) reorder() error {
	for before := -1; before < w.applied; {
		before = w.applied
		for groups := range w.orders {
			if err := w.pass(groups); err != nil {
				return err
			}
		}
	}
	return w.pass(singles(w.pending()))
}

// pass writes the groups that the rules accept in this order. Transactions shrink after a refusal and grow after a
// success, so that many refusals cost only small requests.
func (w *writer) pass(groups [][]int) error {
	for limit := len(groups); len(groups) > 0; {
		n, before := w.fitting(groups, limit), w.applied
		if n == 1 {
			if err := w.writeGroup(groups[0]); err != nil {
				return err
			}
		} else if _, err := w.apply(w.allowed(slices.Concat(groups[:n]...))); isAvoidable(err) {
			limit = n / 2
			continue
		} else if err != nil {
			return err
		}
		groups = groups[n:]
		if w.applied > before {
			limit = 2 * n
		}
	}
	return nil
}

// writeGroup writes changes that may need each other, if necessary without a few of them.
func (w *writer) writeGroup(group []int) error {
	for range maxDrops {
		group = w.allowed(group)
		key := fmt.Sprint(group)
		if w.failed[key] {
			break
		}
		at, err := w.apply(group)
		if !isAvoidable(err) || len(group) == 1 && verdict(err) == nil {
			return err
		}
		w.failed[key] = true
		if len(group) == 1 {
			w.refused[group[0]] = err
		}
		if at < 0 || !IsRefusal(err) {
			break
		}
		group = slices.Delete(group, at, at+1)
	}
	return nil
}
