//go:build slow

package hold

import (
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// Clients ask without a pause while their requests are held and released again and again. Each request gets its answer.
// It needs real time, because its clients never wait.
func TestHoldAgainAndAgain(t *testing.T) {
	f := newFixture(t, withoutStandIn)
	f.finish()
	var clients sync.WaitGroup
	done := make(chan struct{})
	for _, user := range []string{"all", "listed", "login", "login"} {
		conn := f.connect(user)
		clients.Go(func() {
			for !t.Failed() {
				select {
				case <-done:
					return
				default:
				}
				if m, err := conn.Request("$JS.API.STREAM.INFO.GROVE", nil, hangTimeout); err != nil || !strings.Contains(string(m.Data), `"messages":7`) {
					t.Errorf("%s got %+v, %v", user, m, err)
				}
			}
		})
	}
	for i := range 100 {
		held := f.requested.Load()
		if check(t, f.Hold()); i%2 == 0 {
			await(t, "a request is held", func() bool { return f.requested.Load() > held })
		}
		check(t, f.Release(t.Context()))
	}
	close(done)
	clients.Wait()
}

// Too many requests, or one that cannot be passed on, get an error and do no harm to the others.
func TestHeldRequestsAreBounded(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, withoutStandIn)
		conn, large := f.connect("all"), "{}"+strings.Repeat(" ", 7<<20)
		for range 2 { // the second round finds the login account that the first one has used
			held := f.requested.Load()
			long := send(conn, "STREAM.INFO."+strings.Repeat("x", 4030), "")
			first, second := send(conn, "STREAM.INFO.GROVE", large), send(conn, "STREAM.INFO.GROVE", large)
			expectAnswer(t, send(conn, "STREAM.INFO.GROVE", large), "too many JetStream requests wait")
			await(t, "the others are held", func() bool { return f.requested.Load() == held+3 })
			if f.server.IsResting() {
				f.fill()
			}
			check(t, f.Release(t.Context()))
			expectAnswer(t, long, "too large")
			expectAnswer(t, first, `"messages":6`)
			expectAnswer(t, second, `"messages":6`)
			check(t, f.Hold())
		}
	})
}
