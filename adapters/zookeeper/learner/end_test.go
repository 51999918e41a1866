package learner

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// voters is a configuration with three voting servers, of which some run.
func voters(t *testing.T, running int) []byte {
	t.Helper()
	var lines string
	for i := range 3 {
		address := closed(t)
		if i < running {
			l := simtest.Listen(t)
			t.Cleanup(func() { l.Close() })
			address = l.Addr().String()
		}
		_, port, _ := net.SplitHostPort(address)
		lines += "server." + string(rune('1'+i)) + "=127.0.0.1:1:" + port + "\n"
	}
	return []byte(lines)
}

// When its leader closes the connection, an ensemble has stopped if no majority of its servers runs.
func TestStopped(t *testing.T) {
	for name, test := range map[string]struct {
		running int
		ready   bool
		want    bool
	}{
		"all stopped":             {0, true, true},
		"one is left":             {1, true, true},
		"others elect a leader":   {2, true, false},
		"the copy is not current": {0, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simtest.Run(t, func(t *testing.T) {
				configuration := voters(t, test.running)
				server := lead(t, func(p *peer) {
					p.greet(epoch)
					p.say(packet{kind: typeDiff, zxid: epoch}, packet{kind: typeNewLeader, zxid: epoch, data: configuration})
					p.expect(typeAck, epoch)
					if test.ready {
						p.say(packet{kind: typeUpToDate, zxid: -1})
						p.expect(typeAck, epoch)
					}
				})
				e := Ensemble{fakeNetwork: loopbackOf(t), pace: &pace{lively: time.Hour, election: time.Minute}}
				if test.running > 1 {
					e.pace.election = 50 * time.Millisecond
				}
				n := new(notes)
				if err := e.Observe(t.Context(), []string{server}, epoch, n); err == nil {
					t.Error("a connection without a leader goes on")
				}
				if got := slices.Contains(n.list, "stopped"); got != test.want {
					t.Errorf("the ensemble has stopped: %v instead of %v\n%q", got, test.want, n.list)
				}
			})
		})
	}
}

// A leader that ends in the middle of writes may not have sent all of them, and others may have replaced a silent one.
func TestCalm(t *testing.T) {
	start := time.Now()
	at := func(d time.Duration) time.Time { return start.Add(d) }
	for name, test := range map[string]struct {
		packets []time.Duration // when a packet came; the first one is a transaction
		end     time.Duration
		want    bool
	}{
		"in the middle of writes": {[]time.Duration{0}, usual.settled / 2, false},
		"after a pause":           {[]time.Duration{0}, usual.settled, true},
		"silent":                  {[]time.Duration{0, time.Second}, time.Second + 2*usual.lively, false},
		"slow pings":              {[]time.Duration{0, 5 * time.Second}, 10 * time.Second, true},
	} {
		p := pulse{busy: start}
		for _, d := range test.packets {
			p.beat(at(d))
		}
		if got := p.calm(at(test.end), &usual); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
