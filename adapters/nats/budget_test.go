package nats_test

import (
	"fmt"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// Four streams fill one after the other, so the idle ones must make space.
func TestStreamsOfAccountsShareTheMemoryForSubjects(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"memory": 64_000}) // about 40 subjects for one, and 80 for all
		var conns []*client.Conn
		for i := range 4 {
			conns = append(conns, o.connect(o.tokenFor("ann", fmt.Sprint("/red/", i))))
			declare(t, conns[i], "away", fmt.Sprint("grove.*.red.", i, ".0"))
		}
		for i := range conns {
			for lock := range 35 {
				o.write(fmt.Sprint("/red/", i, "/", lock), "")
			}
			time.Sleep(time.Second)
			if got := infoOfStream(t, conns[0]).State.NumSubjects; i < 2 && got < 35 {
				t.Fatalf("a stream has only %d subjects, although the others leave enough", got)
			}
		}
		for i, conn := range conns {
			if got := infoOfStream(t, conn).State.NumSubjects; got < 15 || got > 24 {
				t.Errorf("stream %d has %d subjects, want about 20", i, got)
			}
		}
		takes(t, declare(t, conns[0], "away", "grove.*.red.0.0"), "gap.red.0.0=")
	})
}

func TestConsumerIsNearTheLimitOfSubjects(t *testing.T) {
	for login, memory := range map[string]int{"": 40_000, "ann": 160_000} { // about 100 subjects
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"memory": memory})
			o.setStream("ann", "/open")
			conn := o.connect(login)
			declare(t, conn, "slow")
			for step, want := range []string{"", "near_limit"} {
				for i := range 45 {
					o.write(fmt.Sprint("/open/", step, "-", i), "")
				}
				time.Sleep(61 * time.Second)
				if got := listedConsumers(t, conn)[0].State; got != want {
					t.Errorf("login %q, step %d: got the state %q, want %q", login, step, got, want)
				}
			}
		})
	}
}
