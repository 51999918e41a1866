package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	leaseClients = 2
	leaseNodes   = 3 // attached to each lease
	leaseTTL     = 1500 * time.Millisecond

	leasesNeed = 30 * time.Second // a shorter run may end before any lease has, and does not fail for that
)

// leaseLives is for how long a client renews its lease.
var leaseLives = durations{0, 2 * leaseTTL}

// LeaseSummary is the result of the checks of leases.
type LeaseSummary struct {
	Ended  int      // leases that a client has followed to their end
	Early  []string // describes each that ended before its time
	Broken []string // describes each whose nodes did not go together with it
}

// leases are clients that attach nodes to a lease, renew it for a while, and then watch it end.
type leases struct {
	api *api
	era *atomic.Int64 // how often older data were restored

	mu      sync.Mutex // guards summary
	summary LeaseSummary
}

// start starts the clients, which run until ctx ends.
func (l *leases) start(ctx context.Context, clients *sync.WaitGroup, seed uint64) {
	for i := range leaseClients {
		random := rand.New(rand.NewPCG(seed, uint64(200+i)))
		clients.Go(func() {
			for sleep.For(ctx, lookEvery.pick(random)) {
				l.follow(ctx, leasesPath(i), random)
			}
		})
	}
}

func leasesPath(client int) string { return fmt.Sprint("/soak-leases-", client) }

// follow grants a lease with nodes below a parent, and looks at them until they are gone.
func (l *leases) follow(ctx context.Context, parent string, random *rand.Rand) {
	era := l.era.Load()
	own, err := l.api.grant(ctx, leaseTTL)
	if err != nil {
		return
	}
	var puts []object
	for i := range leaseNodes {
		puts = append(puts, object{"op": "put", "path": fmt.Sprintf("%s/%s-%d", parent, own.id, i), "lease": own.id})
	}
	if l.api.call(ctx, http.MethodPost, "/multi", object{"ops": puts}, nil) != nil {
		return
	}
	renewing, stop := context.WithTimeout(ctx, leaseLives.pick(random))
	var renewer sync.WaitGroup
	var gone atomic.Bool // a server has said that the lease has ended
	renewer.Go(func() { gone.Store(own.keepAlive(renewing)) })
	defer renewer.Wait()
	defer stop()
	for era == l.era.Load() && sleep.For(ctx, lookEvery.pick(random)) {
		wasGone := gone.Load()
		left, err := l.count(ctx, parent, own.id)
		if seen := time.Now(); err == nil && (left < leaseNodes || wasGone) {
			stop()
			renewer.Wait() // a renewal that is answered after the end is a broken promise too
			l.record(era, own.id, left, seen, own.until())
			return
		}
	}
}

// count returns how many nodes of a lease exist.
func (l *leases) count(ctx context.Context, parent, id string) (left int, err error) {
	var page struct{ Children []string }
	err = l.api.call(ctx, http.MethodGet, "/children?data=true&sync=true&path="+parent, nil, &page)
	for _, name := range page.Children {
		if strings.HasPrefix(name, id+"-") {
			left++
		}
	}
	return left, err
}

// record judges the end of a lease, unless older data were restored meanwhile. The client saw the end at some time before
// seen.
func (l *leases) record(era int64, id string, left int, seen, promised time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if era != l.era.Load() {
		return
	}
	s := &l.summary
	s.Ended++
	if seen.Before(promised) {
		s.Early = append(s.Early, fmt.Sprintf("%s lease %s: it ended %v before its time", seen.Format(clock), id, promised.Sub(seen)))
	}
	if left > 0 {
		s.Broken = append(s.Broken, fmt.Sprintf("%s lease %s: %d of its %d nodes were left", seen.Format(clock), id, left, leaseNodes))
	}
}

// print writes the line of the summary, with the first findings.
func (s *LeaseSummary) print(out *strings.Builder) {
	fmt.Fprintf(out, "leases        %d of %d ended before their time, %d did not take all their nodes at once\n", len(s.Early), s.Ended, len(s.Broken))
	printFindings(out, s.Early)
	printFindings(out, s.Broken)
}
