package batching

import (
	"errors"
	"maps"
	"slices"
)

// maxProbes limits the refusals of a rule that Check validates again with all other changes.
const maxProbes = 3

// maxRefusals limits how often CheckAtOnce sends the whole transaction again, which keeps its cost linear.
const maxRefusals = 20

// StoppedEarly explains an incomplete list of refusals to the user.
const StoppedEarly = "the search stops after 20 refusals"

// HasMoreRefusals reports whether CheckAtOnce has met a refusal that it has not noted.
func (j *Job) HasMoreRefusals() bool { return j.more }

// CheckAtOnce validates all changes as one transaction, and again without each refused change. Send must change nothing.
// It stops after maxRefusals. With SkipRefused it then returns ErrTooLarge, and Check of a new job finds all refusals.
func (j *Job) CheckAtOnce() error {
	for batch := j.pending(); len(batch) > 0; {
		at, err := j.send(batch)
		if at < 0 || !IsRefusal(err) {
			return err
		}
		if len(j.refused) == maxRefusals {
			if j.SkipRefused {
				return ErrTooLarge
			}
			j.more = true
			return nil
		}
		j.refused[batch[at]] = err
		batch = j.possible(slices.Delete(batch, at, at+1))
	}
	return nil
}

// CheckInOrder is a cheaper Check for changes that rules probably accept. It validates them in their given order, and turns
// to Check at the first refusal.
func (j *Job) CheckInOrder() (undecided int, err error) {
	for rest := singles(j.pending()); len(rest) > 0; {
		n := j.fitting(rest, len(rest))
		if _, err := (checker{Job: j}).try(slices.Concat(rest[:n]...), nil); isAvoidable(err) {
			return j.Check()
		} else if err != nil {
			return 0, err
		}
		rest = rest[n:]
	}
	return 0, nil
}

// Check predicts the refusals of Write. Send must change nothing, so each transaction includes the changes that it seems to
// need. Check returns the number of changes whose result it cannot predict.
func (j *Job) Check() (undecided int, err error) {
	c := checker{Job: j, needs: j.references(j.pending()).all()}
	rest := singles(slices.Concat(j.components(j.pending(), c.needs)...))
	for limit := len(rest); len(rest) > 0; {
		n := j.fitting(rest, limit)
		batch := slices.Concat(rest[:n]...)
		failed, err := c.try(batch, nil)
		own, tooLarge := slices.Contains(batch, failed), errors.Is(err, ErrTooLarge)
		switch limit = 2 * n; {
		case err == nil:
		case !isAvoidable(err):
			return 0, err
		case n > 1 && (own || tooLarge):
			limit = n / 2
			continue
		case tooLarge:
			if _, err := j.send(batch); errors.Is(err, ErrTooLarge) {
				return 0, err
			}
			undecided++
		case own:
			j.refused[failed], limit = err, 1
		default:
			undecided += n
		}
		rest = rest[n:]
	}
	suspects := len(j.refused)
	err = c.confirm()
	return undecided + suspects - len(j.refused), err
}

// failsInAnyOrder checks the pending changes, and reports whether a rule refuses a change in any order. It then notes all
// refusals. A change that names another pending change is no proof, because its rule may see only earlier transactions.
func (j *Job) failsInAnyOrder() bool {
	if j.Validate == nil || j.SkipRefused {
		return false
	}
	dry := Job{changes: j.changes, send: j.Validate, after: j.after, done: j.done, refused: make(map[int]error)}
	if undecided, err := dry.Check(); err != nil || undecided > 0 { // Write reports an error that persists
		return false
	}
	needs := dry.references(dry.pending()).all()
	for i := range dry.refused {
		if len(needs[i]) == 0 {
			j.refused = dry.refused
			return true
		}
	}
	return false
}

type checker struct {
	*Job
	needs graph
}

// try validates a batch, followed by the changes that it names and by others. It returns the refused change, or -1.
func (c checker) try(batch, others []int) (failed int, err error) {
	var all []int
	has := make(map[int]bool)
	var add func(list []int)
	add = func(list []int) {
		for _, i := range list {
			if !has[i] && !c.done[i] {
				has[i] = true
				add(c.after[i])
				all = append(all, i)
			}
		}
	}
	add(batch)
	for _, i := range all {
		add(c.needs[i])
	}
	if len(others) == 0 && len(all) > 1 && c.size(all) > 2*Bytes {
		return -1, ErrTooLarge
	}
	add(others)
	at, err := c.send(all)
	if at < 0 {
		return -1, err
	}
	return all[at], err
}

// confirm validates a sample of each rule's refusals again, together with other changes. If the rule then accepts a change,
// the rule reads nodes that the data does not name. In that case confirm keeps only the refusals that it has seen again.
func (c checker) confirm() error {
	byRule := make(map[string][]int)
	for _, i := range slices.Sorted(maps.Keys(c.refused)) {
		byRule[c.rule(i)] = append(byRule[c.rule(i)], i)
	}
	for _, rule := range slices.Sorted(maps.Keys(byRule)) {
		list, confirmed := byRule[rule], make(map[int]error)
		probes := min(len(list), maxProbes)
		for n := range probes {
			i := list[n*len(list)/probes]
			if stays, err := c.probe(i); err != nil {
				return err
			} else if stays {
				confirmed[i] = c.refused[i]
			}
		}
		if len(confirmed) < probes {
			maps.DeleteFunc(c.refused, func(i int, _ error) bool { return c.rule(i) == rule && confirmed[i] == nil })
		}
	}
	return nil
}

// probe reports whether a change stays refused together with its related nodes, and with each part of the other changes.
func (c checker) probe(i int) (stays bool, err error) {
	others := slices.DeleteFunc(c.pending(), func(k int) bool { return c.refused[k] != nil && c.rule(k) != c.rule(i) })
	var parts [][]int
	for key := range c.groupings {
		own := key(c.changes[i].Path)
		related := slices.DeleteFunc(slices.Clone(others), func(k int) bool { return key(c.changes[k].Path) != own })
		if c.size(related) <= 2*Bytes {
			parts = append(parts, related)
		}
	}
	for rest := singles(others); len(rest) > 0; {
		n := c.fitting(rest, len(rest))
		parts, rest = append(parts, slices.Concat(rest[:n]...)), rest[n:]
	}
	for ; len(parts) > 0; parts = parts[1:] {
		part := parts[0]
		switch failed, err := c.try([]int{i}, part); {
		case errors.Is(err, ErrTooLarge):
			if len(part) > 1 {
				parts = append(parts, part[:len(part)/2], part[len(part)/2:])
			}
		case !IsRefusal(err):
			return false, err
		case failed != i:
			return false, nil
		}
	}
	return true, nil
}
