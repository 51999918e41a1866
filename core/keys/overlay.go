package keys

import "github.com/grove-coordination/grove/sdk"

// overlay is a source with the keys of one span after some writes of a transaction.
type overlay struct {
	view    View
	written map[string]int
	deleted deletedRanges
	puts    []sdk.Key // those in the span, in ascending order
}

// changed reports whether the transaction has put or deleted a key of the view.
func (o *overlay) changed(key string) bool {
	_, written := o.written[key]
	return written || o.deleted.has(key)
}

// Get implements source.
func (o *overlay) Get(key string) (sdk.Key, bool) {
	if len(o.puts) > 0 {
		return o.puts[0], true
	}
	if o.changed(key) {
		return sdk.Key{}, false
	}
	return o.view.Get(key)
}

// Ascend implements source.
func (o *overlay) Ascend(span sdk.KeySpan, yield func(sdk.Key) bool) {
	puts, more := o.puts, true
	ascend(o.view, span, func(key sdk.Key) bool {
		for ; more && len(puts) > 0 && puts[0].Key <= key.Key; puts = puts[1:] {
			more = yield(puts[0])
		}
		more = more && (o.changed(key.Key) || yield(key))
		return more
	})
	for ; more && len(puts) > 0; puts = puts[1:] {
		more = yield(puts[0])
	}
}

// count returns the number of keys in the span.
func (o *overlay) count(span sdk.KeySpan) (count int64) {
	o.Ascend(span, func(sdk.Key) bool {
		count++
		return true
	})
	return count
}
