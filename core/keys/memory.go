package keys

import "github.com/grove-coordination/grove/sdk"

// allocate reports whether the result may grow by places for keys, and by the bytes of names. If not, the evaluation fails.
func (e *evaluation) allocate(keys, nameBytes int) bool {
	if e.Memory != nil && e.err == nil {
		e.err = e.Memory.Reserve(keys, nameBytes)
	}
	return e.err == nil
}

// newKeys returns an empty list with room for some keys.
func (e *evaluation) newKeys(room int64) []sdk.Key {
	if room <= 0 || !e.allocate(int(room), 0) {
		return nil
	}
	return make([]sdk.Key, 0, room)
}

// appendKey works like append, unless the memory is refused.
func (e *evaluation) appendKey(keys []sdk.Key, key sdk.Key) []sdk.Key {
	more := 0
	if len(keys) == cap(keys) {
		more = 1 + len(keys)/4
	}
	if !e.allocate(more, len(key.Key)) {
		return keys
	}
	if more > 0 {
		keys = append(make([]sdk.Key, 0, len(keys)+more), keys...)
	}
	return append(keys, key)
}

// dropKeys returns the first keys of a list, and gives the names of the others back.
func (e *evaluation) dropKeys(keys []sdk.Key, first int64) []sdk.Key {
	for _, key := range keys[first:] {
		e.allocate(0, -len(key.Key))
	}
	return keys[:first]
}
