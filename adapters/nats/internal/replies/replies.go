// Package replies bounds the memory in which the replies to accounts are encoded. NATS runs in a process of its own, so it
// cannot use the budget of the server. A reply counts until the connection has taken it.
package replies

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const (
	minBytes, maxBytes = 8 << 20, 64 << 20 // of all replies
	maxWait            = 5 * time.Second
)

// Copies is how often the JSON of a reply is in memory: in the encoder, and in the parts of a page or in the connection.
const Copies = jsonsize.Copies + 1

// NewBudget returns the memory for all replies, which is an eighth of that of the process. It need not run.
func NewBudget() *budget.Budget {
	return budget.New(min(max(debug.SetMemoryLimit(-1)/8, minBytes), maxBytes)) // -1 only reads it
}

// Memory is the access of one user to a budget. The zero value has no limit.
type Memory struct {
	Budget *budget.Budget
	User   string
}

// Reply is the memory of one reply. It implements budget.Reserver.
type Reply struct {
	budget.Reservation
	memory Memory
}

// Begin returns the memory of a new reply, which the caller must free.
func (m Memory) Begin() *Reply {
	hold := sdk.UnimplementedHost{}.Admit("", "", nil).Hold()
	if m.Budget != nil {
		account := m.Budget.Open("", nil)
		account.SetUser(m.User)
		hold = account.Hold()
	}
	return &Reply{budget.Reservation{Hold: hold}, m}
}

// Reserve waits a limited time until the reply may take so many bytes.
func (r *Reply) Reserve(ctx context.Context, bytes int) error {
	if r.TryReserve(bytes) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	err := r.Reservation.Reserve(ctx, bytes)
	if err != nil {
		return fmt.Errorf("a reply to the user %s needs %d KiB of memory, and all replies together have reached %d KiB: ask again",
			r.memory.User, bytes>>10, r.memory.Budget.Limit()>>10)
	}
	return nil
}
