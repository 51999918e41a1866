// Package gate has the rules that hold for every request, whichever frontend it comes from. A frontend only translates.
//
// A frontend gets a [Client] for each connection, and each connection of a session gets a [Session]. A request meets these
// rules, in this order:
//
//  1. Identity (login.go): a password or a token logs in to an account, and the names of a client have a largest size.
//     A session whose frontend requires a login is refused until it has one. A user has only so many sessions and
//     leases (holdings.go, connected.go).
//  2. Rate and share (session.go, turns.go): a write waits while its session is too fast. While it competes with others,
//     it waits for a turn from package scheduler. Any request waits while its session holds too much memory.
//  3. Checks and validators (judge.go): a write is refused, or admitted to the log.
//  4. Audit (judge.go): a refused write gets its line here. Apply decides about all others, and reports them.
//  5. Counts (stats.go): the latency of each request, and each limit that a client meets, by frontend. The writes of
//     each space are counted too (spaceuse.go).
//
// All the while, the memory that the client makes the server hold counts against one budget (client.go, sdk/budget).
//
// # Goroutines
//
// Gate.Run has two: one disconnects the clients that the budget gives up, and one runs the scheduler. They end with its
// context.
package gate

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/admit/compound"
	"github.com/grove-coordination/grove/core/admit/contention"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/auth/login"
	"github.com/grove-coordination/grove/core/feed/backpressure"
	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// Config connects a Gate to the other parts of its server.
type Config struct {
	MaxWrite     int            // see sdk.Client.MaxWrite
	MaxWriteOf   map[string]int // the same for single frontends
	MaxWriteRate int            // writes a second of one session; 0: no limit

	Claims    Claims
	Connected *Connected

	Budget       *budget.Budget
	Scheduler    *scheduler.Scheduler
	Use          *SpaceUse
	Store        *store.Store
	Logins       *login.Checker
	Revocations  *login.Revocations
	Stale        func() error // returns an error if the state may lack recent writes; only read-only sessions call it
	Starting     func() error // returns an error until the member has caught up since its start
	Validators   *admit.Door
	Operators    *control.Controller
	Backpressure *backpressure.Service
	Contention   *contention.Queue

	// IsSuper reports whether the configuration makes an identity a superuser.
	IsSuper func(sdk.Identity) bool
	// Listed finds the certificates that have etcd's keys.
	Listed accounts.Listed
	// HasSuper reports whether this server has a superuser.
	HasSuper func() bool
	// Shortage returns why the cluster has no room for more data, or "".
	Shortage func() string
	// Capacity returns the bytes of data for which the cluster has memory, or 0 if it has no limit.
	Capacity func() int64
	// SmallestMemory returns the smallest memory limit of a member in bytes, or 0 if none has a limit.
	SmallestMemory func() int64
	LargeDeletes   *compound.Large
	// Sync brings the store up to date; see sdk.Host.Sync.
	Sync func(context.Context) error
	// Audit reports a refused write.
	Audit  func(session int64, plugin string, who []sdk.Identity, op *sdk.Op, refusal *sdk.Rejection)
	Logger *slog.Logger
}

// Gate is the gate of one server. Many goroutines may use it at once.
type Gate struct {
	cfg       Config
	frontends sync.Map  // *frontend by name
	warned    time.Time // of the last warning about a client; only the goroutine of the budget uses it
}

// New returns a gate.
func New(cfg Config) *Gate { return &Gate{cfg: cfg} }

// Budget returns the memory for all clients.
func (g *Gate) Budget() *budget.Budget { return g.cfg.Budget }

// Run runs the budget and the scheduler until ctx ends.
func (g *Gate) Run(ctx context.Context) {
	var scheduling sync.WaitGroup
	scheduling.Go(func() { g.cfg.Scheduler.Run(ctx) })
	g.cfg.Budget.Run(ctx)
	scheduling.Wait()
}
