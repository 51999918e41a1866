package keys

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// source is the part of a View that a query reads.
type source interface {
	Get(key string) (sdk.Key, bool)
	Ascend(span sdk.KeySpan, yield func(sdk.Key) bool)
}

// selectKeys answers a query. Unless the span is single, count is the number of its keys.
func (e *evaluation) selectKeys(from source, span sdk.KeySpan, q *sdk.KeyQuery, count int64) (done sdk.KeyStepResult) {
	if span.Single() {
		key, found := from.Get(span.Start)
		if !found {
			return done
		}
		if done.Count = 1; !q.CountOnly && selects(q, &key) {
			done.Keys = e.appendKey(nil, key)
		}
	} else if done.Count = count; !q.CountOnly && count > 0 {
		done.Keys = e.gather(from, span, q, count)
	}
	if done.More = q.Limit > 0 && int64(len(done.Keys)) > q.Limit; done.More {
		done.Keys = done.Keys[:q.Limit]
	}
	for i := 0; q.NoData && i < len(done.Keys); i++ {
		done.Keys[i].Data = nil
	}
	return done
}

// gather returns the keys that a query selects, in its order. With a limit it may stop at the first key beyond that.
func (e *evaluation) gather(from source, span sdk.KeySpan, q *sdk.KeyQuery, count int64) (keys []sdk.Key) {
	if inOrder(q) && q.Limit > 0 && q.Limit < count {
		count = q.Limit + 1
	}
	room := count // the keys that it holds at a time
	if q.Limit > 0 && q.Limit < count {
		room = min(count, 2*q.Limit+sortedTogether)
	}
	if !filters(q) {
		keys = e.newKeys(room)
	}
	from.Ascend(span, func(key sdk.Key) bool {
		if selects(q, &key) {
			keys = e.appendKey(keys, key)
		}
		if room < count && int64(len(keys)) == room {
			sortKeys(keys, q)
			keys = e.dropKeys(keys, q.Limit+1)
		}
		return int64(len(keys)) < count && e.err == nil
	})
	if inOrder(q) || e.err != nil {
		return keys
	}
	sortKeys(keys, q)
	if q.Limit > 0 && q.Limit < int64(len(keys)) {
		return slices.Clone(keys[:q.Limit+1]) // the result must not keep the others alive
	}
	return keys
}

// sortedTogether is the least number of keys that a query with a limit gathers before it drops those beyond the limit.
const sortedTogether = 32

// sortKeys puts keys in the order of a query.
func sortKeys(keys []sdk.Key, q *sdk.KeyQuery) {
	order, sign := orderOf(q.SortBy), 1
	if q.Descending {
		sign = -1
	}
	slices.SortFunc(keys, func(a, b sdk.Key) int { return cmp.Or(sign*order(a, b), cmp.Compare(a.Key, b.Key)) })
}

func selects(q *sdk.KeyQuery, key *sdk.Key) bool {
	return within(key.Modified, q.MinModified, q.MaxModified) && within(key.Created, q.MinCreated, q.MaxCreated)
}

func within(revision, least, most int64) bool {
	return revision >= least && (most == 0 || revision <= most)
}

func orderOf(field sdk.KeyField) func(a, b sdk.Key) int {
	switch field {
	case sdk.KeyWrites:
		return func(a, b sdk.Key) int { return cmp.Compare(a.Writes, b.Writes) }
	case sdk.KeyCreated:
		return func(a, b sdk.Key) int { return cmp.Compare(a.Created, b.Created) }
	case sdk.KeyModified:
		return func(a, b sdk.Key) int { return cmp.Compare(a.Modified, b.Modified) }
	case sdk.KeyData:
		return func(a, b sdk.Key) int { return bytes.Compare(a.Data, b.Data) }
	}
	return func(a, b sdk.Key) int { return cmp.Compare(a.Key, b.Key) }
}

// Visits returns about how many keys a transaction visits at most.
func Visits(view View, txn *sdk.KeyTxn) (visits int64) {
	count := func(span sdk.KeySpan) int64 {
		if span.Single() || span.Empty() {
			return 1
		}
		return 1 + view.Count(span)
	}
	for i := range txn.If {
		visits += count(txn.If[i].Span)
	}
	for _, branch := range [...][]sdk.KeyStep{txn.Then, txn.Else} {
		for i := range branch {
			step, q := &branch[i], &branch[i].Query
			switch {
			case step.Kind == sdk.KeyNested:
				visits += Visits(view, step.Txn)
			case step.Kind == sdk.KeyPut, step.Kind == sdk.KeyGet && q.CountOnly:
				visits++
			case step.Kind == sdk.KeyGet && q.Limit > 0 && inOrder(q) && !filters(q):
				visits += min(q.Limit, count(step.Span))
			default:
				visits += count(step.Span)
			}
		}
	}
	return visits
}

func inOrder(q *sdk.KeyQuery) bool { return q.SortBy == sdk.KeyName && !q.Descending }

func filters(q *sdk.KeyQuery) bool { return q.MinCreated|q.MaxCreated|q.MinModified|q.MaxModified != 0 }
