package core

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// One member of a new cluster stalls before the first election. The others reach the newest level without it, and it gets
// that level when it continues.
func TestNewClusterGetsItsLevelWhileAMemberStalls(t *testing.T) {
	for stalled := range 3 {
		simulate(t, func(t *testing.T) {
			listeners, list := members(t, "n1", "n2", "n3")
			var nodes []*Node
			for i, m := range list {
				nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Members: list, PeerListener: listeners[i]}))
			}
			others := slices.Delete(slices.Clone(nodes), stalled, stalled+1)
			await(t, "two members have founded the cluster", func() bool {
				return others[0].log.FoundingLevel() != 0 && others[1].log.FoundingLevel() != 0
			})
			network, _ := networks.Load(t)
			host, _, _ := net.SplitHostPort(list[stalled].Addr)
			network.(*simnet.Network).Pause(host)
			awaitNewCluster(t, others)
			openClient(t, others[0], sdk.Login{})
			await(t, "the others have the level", func() bool { return others[0].Level() == FeatureLevel })
			network.(*simnet.Network).Resume(host)
			await(t, "the stalled member has the level", func() bool { return nodes[stalled].Level() == FeatureLevel })
		})
	}
}

// openBeforeLevel returns a node that serves at level 1, and raises the level a second later.
func openBeforeLevel(t *testing.T) *Node {
	t.Helper()
	n := openNode(t, Config{ID: "n1"})
	awaitLevel(t, n)
	synctest.Wait()
	n.store.Update(func(m *fsm.Machine) { m.Level = 1 })
	time.AfterFunc(time.Second, n.levels.elected.send)
	return n
}

// A client comes after the first election and before the level of the new cluster is applied. Its session opens only when
// the cluster has the level, so that it can use every operation. If the level never comes, only the first client waits.
func TestFirstSessionWaitsForTheFoundingLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openBeforeLevel(t)
		c := openClient(t, n, sdk.Login{})
		c.must(create("/keys", ""))
		c.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/keys"})

		n.store.Update(func(m *fsm.Machine) { m.Level = 1 }) // and this time no member raises it
		for _, longest := range []time.Duration{firstLevelTimeout + time.Second, time.Second} {
			began := time.Now()
			if openClient(t, n, sdk.Login{}); time.Since(began) > longest {
				t.Errorf("the session opened after %v, want at most %v", time.Since(began), longest)
			}
		}
	})
}

// An operator adds an account at the same moment, which needs no session. That request waits for the level too.
func TestFirstAccountWaitsForTheFoundingLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openBeforeLevel(t)
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "ada", Password: hashed(t, "ada", "her password")})
	})
}

// foundersLog is a log that loses all proposals, and counts them.
type foundersLog struct {
	log
	level     uint64
	proposals atomic.Int64
	busy      atomic.Bool
}

func (l *foundersLog) FoundingLevel() uint64 { return l.level }

func (l *foundersLog) Propose([]byte) error {
	if l.busy.Load() {
		return replica.ErrBusy
	}
	l.proposals.Add(1)
	return nil
}

// A founder proposes the level after each election until the cluster has it, also as a follower. Other members never do.
func TestFounderRepeatsALostLevel(t *testing.T) {
	for founding, want := range map[uint64][]int64{0: {0, 0, 0, 0, 0}, 1: {0, 0, 0, 0, 0}, 2: {1, 2, 2, 3, 3}} {
		synctest.Test(t, func(t *testing.T) {
			log := &foundersLog{level: founding}
			r := &levelRaiser{
				log: log, store: store.New(feed.Default()), proposer: &proposer{log: log}, leadership: newLeadership(nil), elected: make(signal, 1),
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			go r.raiseNewCluster(ctx)
			var got []int64
			after := func(d time.Duration) {
				time.Sleep(d)
				synctest.Wait()
				got = append(got, log.proposals.Load())
			}
			elect := func(ownTerm uint64) {
				r.leadership.ownTerm.Store(ownTerm)
				r.elected.send()
			}
			elect(2)
			after(0)
			elect(0)
			after(time.Minute)
			log.busy.Store(true)
			elect(4)
			after(0)
			log.busy.Store(false)
			after(time.Minute)
			r.store.Update(func(m *fsm.Machine) { m.Level = 2 })
			elect(5)
			after(time.Minute)
			if !slices.Equal(got, want) {
				t.Errorf("with the founding level %d the numbers of proposals are %v, want %v", founding, got, want)
			}
		})
	}
}
