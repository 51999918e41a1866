package core

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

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
