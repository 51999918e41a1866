package core

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// TestClientsWaitForTheNextLeader: a client that connects to a follower when the leader is gone gets its session there.
func TestClientsWaitForTheNextLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		old := openClient(t, c.nodes[leader], sdk.Login{})
		old.must(create("/a", "0"))
		info := old.Info()
		follower := c.nodes[followers[0]]
		opened := make(chan error, 1)
		term := follower.leadership.leaderTerm.Load()
		c.stop(leader)
		go func() {
			s, err := follower.Open(within(t), sdk.Login{SessionID: info.ID, Password: info.Password[:]})
			if err == nil {
				err = s.Close()
			}
			opened <- err
		}()
		if err := <-opened; err != nil {
			t.Fatal(err)
		}
		if now := follower.leadership.leaderTerm.Load(); now == term {
			t.Errorf("the leader of term %d is gone, and a session was opened in that term", now)
		}
	})
}

// TestClientsWaitForNothingElse: without a majority the wait ends by itself, and it ends when the client gives up, when the
// node stops, and for what no leader would change.
func TestClientsWaitForNothingElse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n := c.nodes[followers[0]]
		c.stop(leader)
		c.stop(followers[1])
		await(t, "the majority is lost", func() bool { return n.leadership.NotServing() != nil })
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := n.Open(ctx, sdk.Login{}); !errors.Is(err, sdk.ErrNotServing) {
			t.Errorf("the client has given up: %v", err)
		}
		if _, err := n.Open(within(t), sdk.Login{}); !errors.Is(err, errNoLeader) || n.leadership.leaderless() < readOnlyWait {
			t.Errorf("without a majority: %v after %v", err, n.leadership.leaderless())
		}
		c.restart(leader)
		await(t, "the majority is back", func() bool { return n.leadership.LeaderTerm() != 0 })
		c.stop(leader)
		await(t, "the leader is lost", func() bool { return n.leadership.LeaderTerm() == 0 })
		refused := make(chan error, 1)
		go func() {
			_, err := n.Open(within(t), sdk.Login{})
			refused <- err
		}()
		synctest.Wait()
		if len(refused) > 0 {
			t.Fatalf("the client has not waited: %v", <-refused)
		}
		c.stop(followers[0])
		if err := <-refused; !errors.Is(err, errStopping) {
			t.Errorf("the node stops: %v", err)
		}
	})
}

// oldTermLog is a log that has not stored the next term yet, and has last heard from another leader at a fixed time.
type oldTermLog struct {
	healthyLog
	contact time.Time
}

func (l oldTermLog) Status() replica.Status { return replica.Status{Term: 2, LeaderContact: l.contact} }

// A leader that hands over becomes a follower, and then syncs the next term to its disk. Meanwhile raft reports the old
// term, and the last contact with the leader before. That is no silence, so the member must not refuse its clients to save
// their leases. A follower counts the same time as silence.
func TestLeaderThatHandsOverKeepsTheClientsWithLeases(t *testing.T) {
	for name, test := range map[string]struct {
		leads, hasFollowed bool
		ttl, keeps         time.Duration
	}{
		"the first leader": {leads: true, ttl: 6 * time.Second, keeps: 2 * time.Second},
		"a later leader":   {leads: true, hasFollowed: true, ttl: 6 * time.Second, keeps: 2 * time.Second},
		"a short lease":    {leads: true, ttl: time.Second, keeps: time.Second}, // two election timeouts
		"a follower":       {hasFollowed: true, ttl: 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				source := openNode(t, Config{ID: "n1"})
				openClient(t, source, sdk.Login{}).must(sdk.Op{Kind: sdk.OpGrantLease, TTL: test.ttl.Milliseconds()})
				var log oldTermLog
				if test.hasFollowed {
					log.contact = time.Now()
				}
				n := wired(t, Config{}, log)
				if err := (machine{n}).Restore(bytes.NewReader(capture(t, source))); err != nil {
					t.Fatal(err)
				}
				go n.proposer.sender.Run(t.Context())
				if test.leads {
					machine{n}.Lead(2)
				} else {
					machine{n}.Follow("n2", 2)
				}
				time.Sleep(time.Minute)

				lost, refuses := time.Now(), func() bool { return n.leadership.NotServing() != nil || n.leadership.hopeless() != nil }
				machine{n}.Follow("", 2)
				for synctest.Wait(); !refuses(); synctest.Wait() {
					time.Sleep(100 * time.Millisecond)
				}
				if kept := time.Since(lost); kept != test.keeps {
					t.Errorf("the member has refused sessions and reads after %v, want %v", kept, test.keeps)
				}
			})
		})
	}
}
