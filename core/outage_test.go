package core

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// An election is no outage. The loss of the majority is one: it ends feeds and reads, until the majority is back.
func TestOutageBeginsOnlyWhenNoLeaderComes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n := c.nodes[followers[0]]
		follow := func(patient bool) chan error {
			ended := make(chan error, 1)
			go func() {
				feed, err := n.Follow(t.Context(), sdk.Following{Patient: patient})
				for err == nil {
					_, err = feed.Next(t.Context(), make([]sdk.Transaction, 1))
				}
				ended <- err
			}()
			return ended
		}
		ordinary, patient := follow(false), follow(true)
		_, changed := n.leadership.outage.Current()

		c.stop(leader)
		select {
		case <-changed:
			t.Fatal("an election was an outage")
		case <-time.After(2 * sdk.OutageDelay):
		}

		c.stop(followers[1])
		if err := n.Sync(within(t)); !errors.Is(err, sdk.OutageCutOff) {
			t.Fatalf("a read without a majority: %v", err)
		}
		time.Sleep(time.Second)
		if len(ordinary) != 1 || len(patient) != 0 {
			t.Errorf("%d ordinary and %d patient feeds have ended, want 1 and 0", len(ordinary), len(patient))
		}

		c.restart(leader)
		if outage, err := n.AwaitOutage(within(t), sdk.OutageCutOff); outage != sdk.NoOutage {
			t.Errorf("with a majority: %v, %v", outage, err)
		}
	})
}

// A member keeps its sessions through a handover only if it has a leader afterwards.
func TestHandoverThatFails(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n, client := c.nodes[leader], openClient(t, c.nodes[followers[0]], sdk.Login{Timeout: 40 * time.Second})

		began := time.Now()
		_ = n.handover.Run(t.Context(), n.leadership.OwnTerm(), func(context.Context) error { return errNoLeader })
		client.must(create("/a", ""))
		if took := time.Since(began); took > time.Second {
			t.Errorf("a write after a refused transfer took %v", took)
		}

		began = time.Now()
		_ = n.handover.Run(t.Context(), n.leadership.OwnTerm(), func(context.Context) error {
			c.stop(followers[1])
			return nil
		})
		(machine{c.nodes[followers[0]]}).Follow("", 0) // as if the leader had died
		time.Sleep(4*time.Second - time.Since(began))
		if _, err := client.try(get("/a")); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("a read at a member that has got no new leader: %v", err)
		}
	})
}
