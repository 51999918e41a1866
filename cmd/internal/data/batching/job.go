// Package batching divides the changes of a restore or an import into transactions that the cluster's rules accept.
//
// A client may be unable to read the rules, and a server names only one refused operation of a transaction. The package
// therefore guesses from names and data which changes depend on each other, and lets the server validate each guess.
package batching

import (
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Bytes is the usual size of a transaction. A server accepts 1 MiB by default.
const Bytes = 512 << 10

// ErrTooLarge reports that the server has not applied a transaction, for a cause that smaller transactions may avoid.
var ErrTooLarge = errors.New("too large for one transaction")

// ErrStopped reports that Write has stopped at the first refused transaction. Refusals lists the causes.
var ErrStopped = errors.New("rules refuse changes in any order")

// Change describes a write of one node.
type Change struct {
	Path     string
	Old, New []byte
	Size     int // in a request

	Creates, Deletes bool // both, if the change replaces the node
	Last             bool // no other change depends on this change, so Write sends it last
}

func (c Change) removes() bool { return c.Deletes && !c.Creates }

// Send writes or validates the changes with these indexes in one transaction. With an error, it returns the position in
// batch of the change that has failed, or -1.
type Send func(batch []int) (failed int, err error)

// Refusal names a change that cannot be made.
type Refusal struct {
	Change       int
	Rule, Reason string
	Err          error // of the server; nil if the change only depends on a refused change
}

// Job holds the changes of one command. Call only Write or one of the checks, and then Refusals.
type Job struct {
	SkipRefused bool // Write deletes nodes even if rules refuse other changes
	DeleteLast  bool // Write postpones the deletes from the start, because a refusal is likely
	Validate    Send // if set, Write uses it to check whether another order can help after a refusal; it changes nothing

	changes []Change
	send    Send
	after   [][]int // for each change, the changes that must precede it, such as the create of its parent
	done    []bool
	refused map[int]error
	more    bool // see HasMoreRefusals
}

// New returns a job for changes whose order would be valid without rules.
func New(changes []Change, send Send) *Job {
	j := &Job{changes: changes, send: send, refused: make(map[int]error)}
	j.after, j.done = make([][]int, len(changes)), make([]bool, len(changes))
	created, deletedBelow := make(map[string]int), make(map[string][]int)
	for i, c := range changes {
		parent, _ := sdk.SplitPath(c.Path)
		if k, ok := created[c.Path]; ok {
			j.after[i] = []int{k}
		} else if k, ok := created[parent]; ok {
			j.after[i] = []int{k}
		}
		if c.Deletes {
			j.after[i] = append(j.after[i], deletedBelow[c.Path]...)
			deletedBelow[parent] = append(deletedBelow[parent], i)
		}
		if c.Creates {
			created[c.Path] = i
		}
	}
	return j
}

// Refusals lists the changes that rules have refused, and the changes that must follow a refused change.
func (j *Job) Refusals() (list []Refusal) {
	causes := make(map[int]int)
	for i := range j.changes {
		for _, k := range j.after[i] {
			if cause, ok := causes[k]; ok {
				causes[i] = cause
			}
		}
		if r := verdict(j.refused[i]); r != nil {
			causes[i] = i
			list = append(list, Refusal{Change: i, Rule: r.Validator, Reason: r.Reason, Err: j.refused[i]})
		} else if cause, ok := causes[i]; ok && !j.changes[i].Last {
			list = append(list, Refusal{Change: i, Rule: j.rule(cause), Reason: "it depends on " + j.changes[cause].Path})
		}
	}
	return list
}

// IsRefusal reports whether a rule has refused a transaction for its content.
func IsRefusal(err error) bool { return verdict(err) != nil && !errors.Is(err, ErrTooLarge) }

func verdict(err error) *sdk.Refusal {
	if r, ok := errors.AsType[*sdk.Refusal](err); ok && r.Validator != "" {
		return r
	}
	return nil
}

// rule returns the name of the rule that has refused a change, or "".
func (j *Job) rule(i int) string {
	if r := verdict(j.refused[i]); r != nil {
		return r.Validator
	}
	return ""
}

func (j *Job) pending() (list []int) {
	for i, done := range j.done {
		if !done {
			list = append(list, i)
		}
	}
	return list
}

func (j *Job) size(batch []int) (size int) {
	for _, i := range batch {
		size += j.changes[i].Size
	}
	return size
}

// possible returns the changes of a batch whose predecessors are written, or come earlier in the batch.
func (j *Job) possible(batch []int) (list []int) {
	has := make(map[int]bool, len(batch))
	for _, i := range batch {
		if !j.done[i] && !slices.ContainsFunc(j.after[i], func(k int) bool { return !j.done[k] && !has[k] }) {
			list, has[i] = append(list, i), true
		}
	}
	return list
}

// fitting returns how many of the first groups fit into a transaction: at least one, and at most limit.
func (j *Job) fitting(groups [][]int, limit int) int {
	size := 0
	for n, group := range groups {
		size += j.size(group)
		if n > 0 && (n >= limit || size > Bytes) {
			return n
		}
	}
	return len(groups)
}

func singles(list []int) [][]int { return slices.Collect(slices.Chunk(list, 1)) }
