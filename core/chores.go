package core

import (
	"context"
	"log/slog"
	"time"

	"github.com/grove-coordination/grove/core/internal/leasetime"
	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/internal/store"
)

// chores runs the work that a server does at intervals, all on one goroutine.
type chores struct {
	cfg       *Config
	expirer   *expirer
	announcer *announcer
	sweeper   *sweeper
	trimmer   *trimmer
	reserver  *reserver
	comparer  *comparer
	claims    *claims
	tokens    *tokenReporter
	leases    *leasetime.Timer
	lapsed    signal              // its last record is applied
	eachTick  func(now time.Time) // the chores of the other parts
	nudged    signal              // the server has a new leader, so the announcer need not wait for the tick
}

// choreBase holds what every chore uses: it reads the state and proposes records, mostly on the leader.
type choreBase struct {
	id         string // of this server
	store      *store.Store
	leadership *leadership
	proposer   *proposer
	logger     *slog.Logger
}

// signal is a channel of capacity one that wakes a goroutine.
type signal chan struct{}

// send wakes the goroutine, and does not wait.
func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// soonSweep is how often the leader looks through the nodes with a time to live, and the leases.
const soonSweep = 250 * time.Millisecond

// run does the chores until ctx ends. If a tick comes late, because the process or the machine stood still, no client could
// be heard meanwhile, so run moves the deadlines of all sessions by that time.
func (c *chores) run(ctx context.Context) {
	// With sleep.ToNext, each report of sessions would come just after a tick, and the sessions would expire a tick later.
	ticker := time.NewTicker(c.cfg.Tick)
	defer ticker.Stop()
	sweep := time.NewTicker(c.cfg.Sweep)
	defer sweep.Stop()
	soonInterval := min(c.cfg.Sweep, soonSweep)
	soon := time.NewTimer(sleep.ToNext(soonInterval))
	defer soon.Stop()
	compare := time.NewTicker(max(c.cfg.Compare, time.Millisecond))
	defer compare.Stop()
	if c.cfg.Compare < 0 {
		compare.Stop()
	}
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-c.nudged:
			c.announcer.announce()
		case <-c.claims.added:
			c.claims.proposeFresh()
		case <-sweep.C:
			c.sweeper.sweep()
		case <-compare.C:
			c.comparer.compare()
		case <-soon.C:
			soon.Reset(sleep.ToNext(soonInterval))
			c.leases.Decide()
			c.sweeper.sweepSoon()
			c.trimmer.trim()
			c.reserver.update()
			c.tokens.report()
		case <-c.lapsed:
			c.leases.Decide()
		case <-c.sweeper.more:
			c.sweeper.sweepOn(c.sweeper.now())
		case <-ticker.C:
			now := time.Now()
			if late := now.Sub(last) - c.cfg.Tick; late > c.cfg.Tick {
				c.expirer.tracker.Shift(late)
			}
			last = now
			c.expirer.expire()
			c.expirer.logExpiries()
			c.announcer.announce()
			c.claims.tick()
			c.eachTick(now)
		}
	}
}
