package core

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// awaitLevel waits until a new cluster has its feature level. Nothing else changes the state of a node without clients.
func awaitLevel(t *testing.T, n *Node) {
	t.Helper()
	await(t, "the level is raised", func() bool { return n.FeatureLevels(within(t)).Cluster == FeatureLevel })
}

// A new cluster gets the newest level that its members support, and keeps it in its snapshots.
func TestNewClusterHasTheNewestLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		snapshot := capture(t, n)
		restored, err := readSnapshot(bytes.NewReader(snapshot))
		if err != nil || restored.Level != FeatureLevel {
			t.Errorf("the snapshot has level %d, want %d: %v", restored.Level, FeatureLevel, err)
		}
		rest := bytes.NewReader(snapshot)
		zxid, at, err := SkipHead(rest)
		if err != nil || zxid != restored.Zxid || at.UnixMilli() != restored.Time {
			t.Errorf("the snapshot begins with zxid %#x and time %v: %v", zxid, at, err)
		}
		if nodes, err := tree.Load(rest); err != nil || nodes.Len() != restored.Tree.Len() {
			t.Errorf("the tree does not follow: %v", err)
		}
	})
}

// A cluster of the first release stays at level 1, and writes snapshots that the first release reads, until the operator
// raises the level. Only a user who may change the members can do that.
func TestOperatorRaisesTheLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		super := sdk.Identity{Scheme: "digest", ID: "super:x"}
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{super}})
		awaitLevel(t, n)
		n.sessions.lock.Lock()
		n.sessions.state.Level = 1 // as after an upgrade
		n.sessions.lock.Unlock()
		if got := binary.BigEndian.Uint32(capture(t, n)[len("GROVESNP"):]); got != 2 {
			t.Errorf("a cluster of level 1 writes snapshots of version %d, want 2", got)
		}
		raise := func(text string, who ...sdk.Identity) sdk.Code {
			op := sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Members: text, Version: -1}}
			return openClient(t, n, sdk.Login{Identities: who}).ask(op).Code
		}
		for _, c := range []struct {
			text  string
			who   []sdk.Identity
			want  sdk.Code
			level feature.Level
		}{
			{"level=2", nil, sdk.CodeNoAuth, 1},
			{"level=1", []sdk.Identity{super}, sdk.OK, 1},
			{fmt.Sprint("level=", FeatureLevel+1), []sdk.Identity{super}, sdk.CodeBadArguments, 1},
			{"level=x", []sdk.Identity{super}, sdk.CodeBadArguments, 1},
			{"level=2", []sdk.Identity{super}, sdk.OK, 2},
			{"level=1", []sdk.Identity{super}, sdk.OK, 2},
			{"level=3", []sdk.Identity{super}, sdk.OK, 3},
		} {
			code := raise(c.text, c.who...)
			n.sessions.lock.RLock()
			level := n.sessions.state.Level
			n.sessions.lock.RUnlock()
			if code != c.want || level != c.level {
				t.Errorf("%s: %v and level %d, want %v and %d", c.text, code, level, c.want, c.level)
			}
		}
	})
}

// At level 1 an ephemeral node with a time to live is refused as the first release refuses it.
func TestEphemeralLeasesNeedLevelTwo(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		op := sdk.Op{Kind: sdk.OpCreateTTL, Path: "/a", Mode: sdk.ModeEphemeralTTL, TTL: 1000, ACL: sdk.OpenACL()}
		multi := sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpCreate, Path: "/b", ACL: sdk.OpenACL()}, op}}
		n.sessions.lock.Lock()
		n.sessions.state.Level = 1
		n.sessions.lock.Unlock()
		if code := c.ask(op).Code; code != sdk.CodeBadArguments {
			t.Errorf("at level 1: %v", code)
		}
		if got := c.ask(multi).Result.Multi; len(got) != 2 || got[1].Code != sdk.CodeBadArguments {
			t.Errorf("in a multi at level 1: %v", got)
		}
		n.sessions.lock.Lock()
		n.sessions.state.Level = 2
		n.sessions.lock.Unlock()
		if got := c.ask(multi).Result.Multi; len(got) != 2 || got[1].Code != sdk.OK || got[1].Stat.EphemeralOwner != c.Info().ID {
			t.Errorf("in a multi at level 2: %v", got)
		}
	})
}

// What a newer release has written is refused by name, and changes nothing.
func TestNewerRecordsAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		open := txn.Append(nil, &txn.Txn{Kind: txn.Open, Password: make([]byte, sdk.PasswordLen)})
		unknown := bytes.Clone(open)
		unknown[1] = 200
		for name, record := range map[string][]byte{
			"kind": unknown, "level": txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: FeatureLevel + 1}),
		} {
			if err := (machine{n}).Apply([]replica.Entry{{Index: 9, Records: [][]byte{open, record}}}); !errors.Is(err, replica.ErrNewerVersion) {
				t.Errorf("a record of a newer %s: %v", name, err)
			}
		}
		if status, _ := n.Status(t.Context()); status.Sessions != 0 { // the zxid may grow: a new node writes records itself
			t.Error("the records before it were applied")
		}
	})
}

// An operation of level 3 does not reach the log of a cluster whose members may be of an earlier release.
func TestNewOperationNeedsItsLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		for level, want := range map[feature.Level]sdk.Code{2: sdk.CodeUnimplemented, 3: sdk.OK} {
			n.sessions.lock.Lock()
			n.sessions.state.Level = level
			n.sessions.lock.Unlock()
			m := c.ask(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpRaiseSequence, Path: "/", Sequence: 7}}})
			if got := m.Result.Multi[0].Code; got != want {
				t.Errorf("at level %d: %v, want %v", level, got, want)
			}
		}
	})
}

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

// A member of release 0.3.0 cannot decode the writes of ClickHouse Keeper, but the reads need no log.
func TestKeepersWritesNeedLevel4(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		n.sessions.lock.Lock()
		n.sessions.state.Level = 3
		n.sessions.lock.Unlock()
		c := openClient(t, n, sdk.Login{})
		c.must(create("/a", ""))
		for _, kind := range requestKinds() {
			if op := sampleRequest(t, kind); kind.Info().Keeper && kind.Writes() {
				c.gets(sdk.CodeUnimplemented, op)
				c.gets(sdk.CodeUnimplemented, multiOf(sdk.Op{Kind: sdk.OpCheckAbsent, Path: "/b"}, op))
			} else if kind.Info().Keeper {
				c.must(op)
			}
		}
	})
}

func TestLevel4RefusesADeleteWhoseHistoryDoesNotFit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 60_000})
		puts, each := putMany("/jobs/", 520), sdk.Op{Kind: sdk.OpMulti}
		for i := range puts {
			puts[i].Lease = 7
			each.Ops = append(each.Ops, remove(fmt.Sprintf("/etcd/jobs/%05d", i)))
		}
		c.must(onKeys(append(puts, putMany("/other/", 520)...)...))
		super.keepHistory("/etcd/jobs", 3000)
		n.store.Update(func(m *fsm.Machine) { m.Level = 4 })
		for _, op := range []sdk.Op{
			onKeys(deleteKeys(everyKey)), {Kind: sdk.OpDeleteTree, Path: "/etcd/jobs"}, {Kind: sdk.OpRevokeLease, Lease: 7}, each,
		} {
			if r := c.ask(op).Result.Refusal; r == nil || !strings.Contains(r.Reason, "grove member upgrade") {
				t.Fatalf("%v gets the refusal %v", op.Kind, r)
			}
		}
		c.must(onKeys(deleteKeys(sdk.KeyPrefix("/other/"))))
		c.must(onKeys(deleteKeys(sdk.KeyPrefix("/jobs/000"))))
		n.store.Update(func(m *fsm.Machine) { m.Level = FeatureLevel })
		c.must(onKeys(deleteKeys(everyKey)))
	})
}

// Nobody can refuse the end of a session or lease, so the server refuses the write that would make that end too large.
func TestLevel4RefusesNodesWhoseEndDoesNotFit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		owned := func(path string) sdk.Op {
			return sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeralSequential, ACL: sdk.OpenACL()}
		}
		leased := func(puts ...sdk.KeyStep) sdk.Op {
			for i := range puts {
				puts[i].Lease = 7
			}
			return onKeys(puts...)
		}
		refused := func(by *client, op sdk.Op) {
			t.Helper()
			if r := by.ask(op).Result.Refusal; r == nil || !strings.Contains(r.Reason, "grove member upgrade") {
				t.Errorf("%v %s gets the refusal %v", op.Kind, op.Path, r)
			}
		}
		n.store.Update(func(m *fsm.Machine) { m.Level = 4 })
		super.keepHistory("/etcd/kept", 100)
		c.must(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 60_000})
		refused(c, leased(putMany("/kept/", 1020)...))
		c.must(leased(putMany("/jobs/", 510)...))
		c.must(leased(putKey("/kept/fits", "v")))
		c.multi(510, func(int) sdk.Op { return owned("/etcd/jobs/e") })

		refused(c, owned("/etcd/kept/e"))
		refused(c, leased(putKey("/kept/new", "v")))
		refused(c, sdk.Op{Kind: sdk.OpPut, Path: "/etcd/kept/new", Lease: 7})
		refused(super, create(history.PolicyPath("/etcd/jobs"), `{"keep":5}`))
		c.must(leased(putKey("/kept/fits", "again")))
		super.must(owned("/etcd/kept/lock"))
		super.must(create(history.PolicyPath("/config"), `{"keep":5}`))
		n.store.Update(func(m *fsm.Machine) { m.Level = FeatureLevel })
		c.must(owned("/etcd/kept/e"))
	})
}
