// Package keys evaluates transactions on the keys of a counted subtree, with the semantics of etcd.
//
// It is pure, and changes nothing: it reads a [View], and returns the result and the writes. core/state/tree applies them,
// the validators judge them, and a read leaves them unused. So all three agree on what a transaction does.
package keys

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// View has the keys of a subtree at one revision. The caller may keep the keys that it returns.
type View interface {
	// Revision returns the revision of the view.
	Revision() int64
	// Get returns a key, if it exists.
	Get(key string) (sdk.Key, bool)
	// Count returns the number of keys in a span that is neither single nor empty. It should not visit them all.
	Count(span sdk.KeySpan) int64
	// Ascend calls yield for the keys of such a span in ascending order, until yield returns false.
	Ascend(span sdk.KeySpan, yield func(sdk.Key) bool)
}

// Options says how to evaluate a transaction.
type Options struct {
	// Older returns the view of an earlier revision. Without it, the result of a get with a revision stays empty.
	Older func(revision int64) (View, error)
	// Leases checks the lease of a put. Without it, every lease exists.
	Leases interface{ CheckLease(id int64) sdk.Code }
	// NoResult says that nobody reads the result. The writes and the error are the same.
	NoResult bool
	// Memory is asked before the result grows, and its error ends the evaluation. Without it, the result has no limit.
	Memory interface {
		Reserve(keys, nameBytes int) error
	}
}

// Write is the put or the delete of one key, or the delete of a range. A [Cursor] expands ranges.
type Write struct {
	Key      string
	Last     string // unless it is "", the write deletes all keys from Key up to this one
	Data     []byte // nil for a delete
	Lease    int64  // or sdk.KeepLease
	Modified int64  // of the key before a delete
	Kept     bool   // the put keeps the data that the key has
}

// Evaluate returns the result of a transaction, and its writes in their order. The error is an sdk.Code, or an option's.
func Evaluate(view View, txn *sdk.KeyTxn, options Options) (*sdk.KeyResult, []Write, error) {
	e := evaluation{view: view, Options: options, base: view.Revision()}
	result := e.run(txn)
	if e.err != nil {
		return nil, nil, e.err
	}
	if result != nil {
		result.Revision = e.revision()
	}
	return result, e.writes, nil
}

// evaluation runs one transaction.
type evaluation struct {
	Options
	view View
	base int64 // the revision before the transaction

	writes   []Write
	written  map[string]int // the index of each key's write; it covers writes[:len(written)]
	deleted  deletedRanges
	order    writeOrder
	selected int64 // the keys that the gets so far may return
	err      error
}

// revision returns the one that the transaction has reached.
func (e *evaluation) revision() int64 { return e.base + int64(min(len(e.writes), 1)) }

func (e *evaluation) run(txn *sdk.KeyTxn) (result *sdk.KeyResult) {
	held, branch := true, txn.Then
	for i := 0; i < len(txn.If) && held; i++ {
		held = e.holds(&txn.If[i])
	}
	if !held {
		branch = txn.Else
	}
	if !e.NoResult {
		result = newResult(held, len(branch))
	}
	if len(branch) > 1 && branch[0].Kind == sdk.KeyPut {
		e.writes = slices.Grow(e.writes, len(branch))
	}
	for i := 0; i < len(branch) && e.err == nil; i++ {
		var done sdk.KeyStepResult
		switch step := &branch[i]; step.Kind {
		case sdk.KeyGet:
			done = e.get(step)
		case sdk.KeyPut:
			done = e.put(step)
		case sdk.KeyDelete:
			done = e.delete(step)
		case sdk.KeyNested:
			done.Txn = e.run(step.Txn)
		}
		if done.Revision = e.revision(); result != nil {
			result.Steps[i] = done
		}
	}
	return result
}

// newResult needs one allocation for the usual transaction, which has one step.
func newResult(held bool, steps int) *sdk.KeyResult {
	if steps != 1 {
		return &sdk.KeyResult{Held: held, Steps: make([]sdk.KeyStepResult, steps)}
	}
	both := new(struct {
		sdk.KeyResult
		step [1]sdk.KeyStepResult
	})
	both.Held, both.Steps = held, both.step[:]
	return &both.KeyResult
}

func (e *evaluation) holds(c *sdk.KeyComparison) bool {
	if c.Span.Single() {
		key, found := e.view.Get(c.Span.Start)
		return (found || c.Field != sdk.KeyData) && compare(c, &key)
	}
	found, holds := false, true
	ascend(e.view, c.Span, func(key sdk.Key) bool {
		found, holds = true, compare(c, &key)
		return holds
	})
	return found && holds || !found && c.Field != sdk.KeyData && compare(c, new(sdk.Key))
}

// ascend is View.Ascend for any span.
func ascend(view View, span sdk.KeySpan, yield func(sdk.Key) bool) {
	if span.Single() {
		if key, found := view.Get(span.Start); found {
			yield(key)
		}
	} else if !span.Empty() {
		view.Ascend(span, yield)
	}
}

func compare(c *sdk.KeyComparison, key *sdk.Key) bool {
	order := 0
	switch c.Field {
	case sdk.KeyWrites:
		order = cmp.Compare(key.Writes, c.Number)
	case sdk.KeyCreated:
		order = cmp.Compare(key.Created, c.Number)
	case sdk.KeyModified:
		order = cmp.Compare(key.Modified, c.Number)
	case sdk.KeyData:
		order = bytes.Compare(key.Data, c.Data)
	case sdk.KeyLease:
		order = cmp.Compare(key.Lease, c.Number)
	}
	switch c.Relation {
	case sdk.KeyEqual:
		return order == 0
	case sdk.KeyNotEqual:
		return order != 0
	case sdk.KeyGreater:
		return order > 0
	case sdk.KeyLess:
		return order < 0
	}
	return true
}

// index brings written up to date. A transaction that ends with its first write never needs it.
func (e *evaluation) index() {
	if e.written == nil && len(e.writes) > 0 {
		e.written = make(map[string]int, cap(e.writes))
	}
	for i := len(e.written); i < len(e.writes); i++ {
		e.written[e.writes[i].Key] = i
	}
}

// putsIn returns the indexes of the puts so far that lie in a span.
func (e *evaluation) putsIn(span sdk.KeySpan) (puts []int) {
	if e.index(); span.Single() {
		if i, ok := e.written[span.Start]; ok && e.writes[i].Data != nil {
			return []int{i}
		}
		return nil
	}
	for i := range e.order.in(e.writes, span) {
		if e.writes[i].Data != nil {
			puts = append(puts, i)
		}
	}
	return puts
}

func (e *evaluation) put(step *sdk.KeyStep) (done sdk.KeyStepResult) {
	write := Write{Key: step.Span.Start, Data: step.Data, Lease: step.Lease, Kept: step.KeepData}
	old, exists := sdk.Key{}, false
	if step.KeepData || step.KeepLease || step.Previous && !e.NoResult || len(e.deleted) > 0 {
		old, exists = e.view.Get(write.Key)
	}
	if step.KeepData {
		write.Data = old.Data
	}
	if write.Data == nil { // null data is no value
		write.Data = []byte{}
	}
	e.index()
	switch _, again := e.written[write.Key]; {
	case again || write.Key == "" || exists && e.deleted.has(write.Key):
		e.err = sdk.CodeBadArguments
	case step.KeepLease:
		write.Lease = sdk.KeepLease
	case write.Lease < 0:
		e.err = sdk.CodeNoLease
	case write.Lease > 0 && e.Leases != nil:
		e.err = e.Leases.CheckLease(write.Lease).Err()
	}
	if e.err == nil && !exists && (step.KeepData || step.KeepLease) {
		e.err = sdk.CodeNoKey
	}
	if e.writes = append(e.writes, write); step.Previous && exists {
		done.Keys = e.appendKey(nil, old)
	}
	return done
}

func (e *evaluation) delete(step *sdk.KeyStep) sdk.KeyStepResult {
	if len(e.putsIn(step.Span)) > 0 {
		e.err = sdk.CodeBadArguments
		return sdk.KeyStepResult{}
	}
	writes, before, keeps := e.writes, overlay{written: e.written, deleted: e.deleted}, step.Previous && !e.NoResult
	var done sdk.KeyStepResult
	if keeps && len(writes) == 0 && !step.Span.Single() && !step.Span.Empty() {
		done.Keys = e.newKeys(e.view.Count(step.Span))
	}
	adjacent := false // the last write deletes the key before this one
	ascend(e.view, step.Span, func(key sdk.Key) bool {
		switch {
		case before.changed(key.Key):
			adjacent = false
			return true
		case adjacent && len(writes) > plainDeletes:
			writes[len(writes)-1].Last = key.Key
		default:
			writes, adjacent = append(writes, Write{Key: key.Key, Modified: key.Modified}), true
		}
		done.Count++
		if keeps {
			done.Keys = e.appendKey(done.Keys, key)
		}
		return e.err == nil
	})
	for i := len(e.writes); i < len(writes); i++ {
		if writes[i].Last != "" {
			e.deleted = e.deleted.with(&writes[i])
		}
	}
	e.writes = writes
	return done
}

func (e *evaluation) get(step *sdk.KeyStep) (done sdk.KeyStepResult) {
	view, q := e.view, &step.Query
	switch {
	case q.Revision > e.base:
		e.err = sdk.CodeFuture
	case q.Revision > 0 && e.Older == nil:
		return done
	case q.Revision > 0 && q.Revision < e.base:
		view, e.err = e.Older(q.Revision)
	}
	if e.err != nil || step.Span.Empty() {
		return done
	}
	count := int64(1)
	if !step.Span.Single() {
		count = view.Count(step.Span)
	}
	if e.reserve(view, q, count); e.err != nil || e.NoResult {
		return done
	}
	if q.Revision <= 0 && len(e.writes) > 0 && e.changes(step.Span) {
		all := e.current(step.Span)
		return e.selectKeys(all, step.Span, q, all.count(step.Span))
	}
	return e.selectKeys(view, step.Span, q, count)
}

var allKeys = sdk.KeyPrefix("")

// reserve counts the keys that a get may return. One transaction may return each key once, and sdk.MaxKeyRepeats more.
func (e *evaluation) reserve(view View, q *sdk.KeyQuery, count int64) {
	if q.CountOnly {
		return
	}
	if q.Limit > 0 {
		count = min(count, q.Limit)
	}
	if e.selected += count; e.selected > sdk.MaxKeyRepeats && e.selected > sdk.MaxKeyRepeats+view.Count(allKeys) {
		e.err = sdk.CodeTooLarge
	}
}

// changes reports whether a write so far may lie in a span.
func (e *evaluation) changes(span sdk.KeySpan) bool {
	if e.deleted.overlaps(span) {
		return true
	}
	if e.index(); span.Single() {
		_, written := e.written[span.Start]
		return written
	}
	for range e.order.in(e.writes, span) {
		return true
	}
	return false
}

// current returns the keys of a span after the writes so far.
func (e *evaluation) current(span sdk.KeySpan) *overlay {
	var all []sdk.Key
	for _, i := range e.putsIn(span) {
		write := &e.writes[i]
		key, _ := e.view.Get(write.Key)
		key.Key, key.Data = strings.Clone(write.Key), bytes.Clone(write.Data) // the transaction is only lent
		key.Created, key.Modified, key.Writes = cmp.Or(key.Created, e.base+1), e.base+1, key.Writes+1
		if write.Lease != sdk.KeepLease {
			key.Lease = write.Lease
		}
		all = append(all, key)
	}
	slices.SortFunc(all, orderOf(sdk.KeyName))
	return &overlay{view: e.view, written: e.written, deleted: e.deleted, puts: all}
}
