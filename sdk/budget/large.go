package budget

// largeHolds has the holds that have passed as waiters, until they are small again. The budget's lock guards it.
type largeHolds struct {
	sizes       map[*Hold]int64
	bytes, room int64 // that they take together, and may take
}

// set notes the size of a hold, or with 0 removes it.
func (l *largeHolds) set(h *Hold, bytes int64) {
	l.bytes += bytes - l.sizes[h]
	if bytes == 0 {
		delete(l.sizes, h)
	} else {
		l.sizes[h] = bytes
	}
}

// busy returns the bytes of the holds that can end without more memory.
func (l *largeHolds) busy() (bytes int64) {
	for h, size := range l.sizes {
		if h.account.waiting == 0 {
			bytes += size
		}
	}
	return bytes
}

// LimitLarge sets the room for large holds, which is at most the whole budget. Beyond it they wait as if the budget were
// used up. A server lowers it as its data grows.
func (b *Budget) LimitLarge(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.large.room = min(bytes, b.limit)
	b.admit()
}
