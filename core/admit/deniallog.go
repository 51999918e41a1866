package admit

import (
	"cmp"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/usage"
)

const (
	keepDenials    = 256     // of one owner
	maxDenialBytes = 2 << 20 // of all owners
	minDenialBytes = 2 << 10 // what a small record counts

	// Only denials younger than this count as a use, so that the doctor names a flood, and not a list that has filled in months.
	recentDenials = time.Minute
)

// denialOwner is the space or the user against which a denial counts.
type denialOwner struct{ space, user string }

// ownerOfDenial returns the space of a path. Outside spaces, or if roles let the client write nothing there, it returns the
// client's user. So it does in the space of etcd's auth enable, which all teams share. The caller does not
// hold the state.
func (d *Door) ownerOfDenial(who []sdk.Identity, path string) denialOwner {
	owner := denialOwner{user: excerpt(access.UserOf(who))}
	d.roles.ViewAccounts(func(t *accounts.Table) {
		space := t.SpaceOf(path)
		most, _ := t.Rights(who, path)
		if space != nil && !space.ForKeys && most&^sdk.PermRead != 0 {
			owner = denialOwner{space: space.Name}
		}
	})
	return owner
}

// size returns about how much memory a record takes.
func (r *Record) size() int {
	const perItem = 48
	size := len(r.Denial.Validator) + len(r.Denial.Path) + len(r.Denial.Reason) + len(r.Trace) + len(r.Subject)
	for _, id := range slices.Concat(r.Denial.Who, r.Writer) {
		size += perItem + len(id.ID)
	}
	for _, entry := range slices.Concat(r.ACLs...) {
		size += perItem + len(entry.ID)
	}
	for _, path := range r.Paths {
		size += perItem + len(path)
	}
	return min(max(size, minDenialBytes), maxDenialBytes)
}

// denialLog keeps the last denials of each owner. When it is full, the owner that has most loses its oldest. The zero value
// is empty.
type denialLog struct {
	owners map[denialOwner]*ownDenials
	bytes  int
	added  uint64
}

// ownDenials has the denials of one owner, oldest first, and at least one.
type ownDenials struct {
	owner denialOwner
	list  []*keptDenial
	bytes int
}

type keptDenial struct {
	record Record
	number uint64 // orders the denials of all owners
	bytes  int
}

func (l *denialLog) add(owner denialOwner, record Record) {
	if l.owners == nil {
		l.owners = map[denialOwner]*ownDenials{}
	}
	own := l.owners[owner]
	if own == nil {
		own = &ownDenials{owner: owner}
		l.owners[owner] = own
	}
	size := record.size()
	l.added++
	own.list = append(own.list, &keptDenial{record, l.added, size})
	own.bytes += size
	l.bytes += size
	if len(own.list) > keepDenials {
		l.dropOldest(own)
	}
	for l.bytes > maxDenialBytes {
		l.dropOldest(l.largest())
	}
}

// largest returns the denials that take most memory. Among equals, it returns those that begin earliest.
func (l *denialLog) largest() (found *ownDenials) {
	for _, own := range l.owners {
		if found == nil || own.bytes > found.bytes || own.bytes == found.bytes && own.list[0].number < found.list[0].number {
			found = own
		}
	}
	return found
}

func (l *denialLog) dropOldest(own *ownDenials) {
	own.bytes -= own.list[0].bytes
	l.bytes -= own.list[0].bytes
	own.list = slices.Delete(own.list, 0, 1)
	if len(own.list) == 0 {
		delete(l.owners, own.owner)
	}
}

// records returns the denials of all owners, oldest first.
func (l *denialLog) records() []Record {
	var all []*keptDenial
	for _, own := range l.owners {
		all = append(all, own.list...)
	}
	slices.SortFunc(all, func(a, b *keptDenial) int { return cmp.Compare(a.number, b.number) })
	records := make([]Record, len(all))
	for i, kept := range all {
		records[i] = kept.record
	}
	return records
}

// uses returns how many recent denials each user and space has.
func (l *denialLog) uses(now time.Time) (uses []usage.Use) {
	since := now.Add(-recentDenials).UnixMilli()
	for owner, own := range l.owners {
		first := slices.IndexFunc(own.list, func(kept *keptDenial) bool { return kept.record.Denial.Time > since })
		if first >= 0 && owner != (denialOwner{}) {
			uses = append(uses, usage.Use{
				Resource: usage.Denials, User: owner.user, Space: owner.space, Amount: int64(len(own.list) - first), Limit: keepDenials,
			})
		}
	}
	return uses
}

// DenialUses returns how many denials of the last minute this node keeps for each user and space.
func (d *Door) DenialUses() []usage.Use {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.denied.uses(time.Now())
}
