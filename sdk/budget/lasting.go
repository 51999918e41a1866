package budget

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// LimitLasting says by how many bytes the watches and waits may grow from now on, before [Budget.CheckLasting] refuses large
// users. A server calls it after each measurement of its memory.
func (b *Budget) LimitLasting(more int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastingCut = max(b.stateLimit()-b.used[sdk.ForState]-more, 0)
}

// CheckLasting returns an error if a user must not begin a watch or a wait that needs so many free bytes. It refuses no
// client without a user, and no user whose watches take less than a sixteenth of the budget.
func (b *Budget) CheckLasting(user string, bytes int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	held := b.users.held[user][sdk.ForState]
	if user == "" || held < b.users.maxLight || b.used[sdk.ForState]+int64(bytes) <= b.stateLimit()-b.lastingCut {
		return nil
	}
	return fmt.Errorf("the user %s has %d KiB of watches and waits, and this member has no memory to spare for more", user, held>>10)
}

// CheckLasting calls [Budget.CheckLasting] for a client of the gate. It returns nil if the gate is in another process.
func CheckLasting(client sdk.Client, bytes int) error {
	hold, ok := client.Hold().(interface{ checkLasting(int) error })
	if !ok {
		return nil
	}
	return hold.checkLasting(bytes)
}

func (h *Hold) checkLasting(bytes int) error {
	return h.account.budget.CheckLasting(h.account.User(), bytes)
}
