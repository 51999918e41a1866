package keys

import "github.com/grove-coordination/grove/sdk"

// Filtered is the view for one get. It has only the keys that a client may read in the span of that get.
type Filtered struct {
	View
	Parts []sdk.KeySpan         // of the span, in ascending order; the view does not visit the keys between them
	Shows func(key string) bool // decides about each key in Parts
	Query sdk.KeyQuery
}

// Get implements View.
func (f Filtered) Get(key string) (sdk.Key, bool) {
	if len(f.Parts) == 0 || !f.Shows(key) {
		return sdk.Key{}, false
	}
	return f.View.Get(key)
}

// Count implements View. It must visit the keys, so it stops when it has found more keys than the query needs.
func (f Filtered) Count(span sdk.KeySpan) (count int64) {
	q := &f.Query
	stops := q.Limit > 0 && !q.CountOnly && inOrder(q) && !filters(q)
	f.Ascend(span, func(sdk.Key) bool {
		count++
		return !stops || count <= q.Limit
	})
	return count
}

// Ascend implements View.
func (f Filtered) Ascend(_ sdk.KeySpan, yield func(sdk.Key) bool) {
	more := true
	for i := 0; i < len(f.Parts) && more; i++ {
		ascend(f.View, f.Parts[i], func(key sdk.Key) bool {
			more = !f.Shows(key.Key) || yield(key)
			return more
		})
	}
}
