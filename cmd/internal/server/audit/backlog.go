package audit

// These limit the writes that wait in memory for the disk, and what their paths, ACLs, parts and identities take. Further
// writes are only counted, and a line says how many.
const (
	mostWaiting = 125_000
	mostBytes   = 80 << 20
)

// shareFactor says that one user may have this many times what is still free. So a user alone gets four fifths, and the
// flood of some users leaves room for the lines of the others.
const shareFactor = 4

// backlog counts the writes that wait, in all and by user. The zero value is empty.
type backlog struct {
	all    amount
	byUser map[string]amount
}

type amount struct{ writes, bytes int }

func (a amount) plus(bytes int) amount { return amount{a.writes + 1, a.bytes + bytes} }

// reserve counts a write of a user, or reports false if that user has no room left.
func (b *backlog) reserve(user string, bytes int) bool {
	own := b.byUser[user]
	if own.writes >= shareFactor*(mostWaiting-b.all.writes) || own.bytes >= shareFactor*(mostBytes-b.all.bytes) {
		return false
	}
	if b.byUser == nil {
		b.byUser = map[string]amount{}
	}
	b.all, b.byUser[user] = b.all.plus(bytes), own.plus(bytes)
	return true
}

func (b *backlog) reset() {
	b.all = amount{}
	clear(b.byUser)
}
