package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// fakeEnsemble stands for a ZooKeeper ensemble: one session, nodes that it copies, and transactions.
type fakeEnsemble struct {
	mu       sync.Mutex // guards all below
	nodes    []txn.ForeignNode
	log      []txn.Followed
	first    int64         // zxid of the copy
	changed  chan struct{} // closed and made anew with each change
	broken   error         // connections end with it
	cut      bool          // no connection gets anything
	stopped  bool
	breakAt  int // the copy breaks before this node, once; 0: never
	stall    int // the copy stops before this node, once, until its connection ends; 0: never
	attached int
	running  int // voting servers, when it is stopped
}

const (
	foreignSession = 0x100000000000001
	foreignEpoch   = 5 << 32
)

func newFakeEnsemble(nodes int) *fakeEnsemble {
	e := &fakeEnsemble{first: foreignEpoch + 10, changed: make(chan struct{})}
	for i := range nodes {
		e.nodes = append(e.nodes, txn.ForeignNode{
			Path: fmt.Sprintf("/n%d", i), Data: []byte("x"), ACL: sdk.OpenACL(),
			Stat: sdk.Stat{Czxid: foreignEpoch + 1, Mzxid: foreignEpoch + 2, Pzxid: foreignEpoch + 1, Version: 1},
		})
	}
	e.nodes = append(e.nodes, txn.ForeignNode{Path: "/mine", ACL: sdk.OpenACL(), Stat: sdk.Stat{Czxid: foreignEpoch + 3, EphemeralOwner: foreignSession}})
	return e
}

// change does something to the ensemble that its connections notice.
func (e *fakeEnsemble) change(f func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f()
	close(e.changed)
	e.changed = make(chan struct{})
}

// create has a transaction that creates a node.
func (e *fakeEnsemble) create(path string) {
	e.change(func() {
		zxid := e.first + int64(len(e.log)) + 1
		e.log = append(e.log, txn.Followed{Zxid: zxid, Time: 1, Session: foreignSession, Ops: []sdk.Op{{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL(), Version: -1}}})
	})
}

func (e *fakeEnsemble) Leader(_ context.Context, servers string) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !strings.Contains(servers, ":") {
		return "", errors.New("no port")
	}
	if e.stopped {
		return "", nil
	}
	return "zk1:2888", nil
}

func (e *fakeEnsemble) Running(_ context.Context, voters string) (running, all int, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if voters != "zk1:3888,zk2:3888,zk3:3888" {
		return 0, 0, fmt.Errorf("unknown voters %q", voters)
	}
	return e.running, 3, nil
}

func (e *fakeEnsemble) Observe(ctx context.Context, _ string, zxid int64, to Copier) error {
	e.mu.Lock()
	stopped := e.stopped || e.cut
	e.attached++
	e.mu.Unlock()
	if stopped {
		return errors.New("connection refused")
	}
	if err := to.Leader("zk1:2888", foreignEpoch); err != nil {
		return err
	}
	if zxid == 0 {
		if err := e.copy(ctx, to); err != nil {
			return err
		}
		zxid = e.first
	}
	for ready := false; ; {
		e.mu.Lock()
		next, changed, end, cut := e.log[max(0, zxid-e.first):], e.changed, e.broken, e.cut
		all := e.stopped && e.running < 2
		if e.stopped {
			end = errors.Join(end, errors.New("connection reset"))
		}
		e.mu.Unlock()
		if cut {
			return errors.New("timeout")
		}
		for i := range next {
			if err := to.Transaction(&next[i]); err != nil {
				return err
			}
			zxid = next[i].Zxid
		}
		if !ready {
			if ready = true; errors.Join(to.Voters("zk1:3888,zk2:3888,zk3:3888"), to.Ready()) != nil {
				return errors.New("not ready")
			}
		}
		to.Newest(zxid)
		if all {
			end = errors.Join(end, to.Stopped())
		}
		if err := errors.Join(to.Idle(), end); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (e *fakeEnsemble) copy(ctx context.Context, to Copier) error {
	err := errors.Join(to.Begin(e.first), to.Session(txn.ForeignSession{ID: foreignSession, Timeout: 30_000}),
		to.Session(txn.ForeignSession{ID: foreignSession + 1, Timeout: 30_000}))
	for i := range e.nodes {
		e.mu.Lock()
		breaks, stalls := e.breakAt > 0 && i == e.breakAt, e.stall > 0 && i == e.stall
		if breaks {
			e.breakAt = 0
		}
		if stalls {
			e.stall = 0
		}
		e.mu.Unlock()
		if stalls {
			<-ctx.Done()
			return ctx.Err()
		}
		if breaks {
			return errors.New("the connection broke")
		}
		err = errors.Join(err, to.Node(&e.nodes[i]))
	}
	return err
}

// migrating is a cluster of three nodes that can connect to an ensemble.
func migrating(t *testing.T, e *fakeEnsemble) *testCluster {
	t.Helper()
	c := openClusterWith(t, Config{Ensemble: e})
	for _, n := range c.nodes {
		await(t, "the cluster has its level", func() bool { return n.Level() == FeatureLevel })
	}
	return c
}

// step asks a node for a step as a superuser does.
func step(t *testing.T, n *Node, r MigrationRequest) (reply MigrationReply) {
	t.Helper()
	v, _ := n.control.Handle(within(t), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, r)
	if v.Last == nil {
		t.Fatalf("%s: %+v", r.Do, v.Refusal)
	}
	if err := json.Unmarshal(v.Last.Result.Data, &reply); err != nil {
		t.Fatal(err)
	}
	return reply
}

func (c *testCluster) awaitPhase(want string) {
	c.t.Helper()
	for _, n := range c.nodes {
		if n != nil {
			await(c.t, n.cfg.ID+" is "+want, func() bool { return n.store.Migration().Phase.String() == want })
		}
	}
}

func (c *testCluster) awaitNode(path string) {
	c.t.Helper()
	for _, n := range c.nodes {
		if n != nil {
			await(c.t, n.cfg.ID+" has "+path, func() bool { return nodes{n.store}.Get(path).Present })
		}
	}
}

func TestMigration(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newFakeEnsemble(3000)
		c := migrating(t, e)
		if r := step(t, c.nodes[0], MigrationRequest{Do: "finish"}); r.Error == "" || r.Phase != "none" {
			t.Errorf("a migration that did not begin was finished: %+v", r)
		}
		if r := step(t, c.nodes[0], MigrationRequest{Do: "start", From: "zk1"}); r.Error == "" {
			t.Error("a wrong address was taken")
		}
		if r := step(t, c.nodes[0], MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		c.awaitPhase("following")
		e.create("/later")
		c.awaitNode("/later")
		c.agree()

		n := c.nodes[1]
		if _, err := n.Open(within(t), sdk.Login{Timeout: time.Minute}); !errors.Is(err, fsm.Migration{Phase: fsm.PhaseFollowing}.Refusal()) {
			t.Errorf("a client was served: %v", err)
		}
		reader := openClient(t, n, sdk.Login{ReadOnly: true, LastZxid: e.first})
		if stat := reader.must(get("/n1")).Result.Stat; stat.Mzxid != foreignEpoch+2 || stat.Version != 1 {
			t.Errorf("the stat of a node is %+v", stat)
		}
		if m := reader.ask(create("/mistake", "")); m.Code != sdk.CodeNotReadOnly {
			t.Errorf("a client that reads has written: %v", m.Code)
		}
		status := step(t, n, MigrationRequest{Do: "status"})
		if status.Link == nil || status.Link.Leader != "zk1:2888" || status.Link.Latest != status.Zxid || status.Sessions != 2 {
			t.Errorf("the status is %+v, %+v", status, status.Link)
		}
		if r := step(t, n, MigrationRequest{Do: "finish"}); !strings.Contains(r.Error, "zk1:2888 leads") || r.Phase != "following" {
			t.Errorf("the cluster took over from an ensemble that accepts writes: %+v", r)
		}

		leader, _ := c.leader()
		c.stop(leader) // the next one goes on from the last transaction
		c.leader()
		e.create("/last")
		c.awaitNode("/last")
		n = c.nodes[slices.IndexFunc(c.nodes, func(n *Node) bool { return n != nil })]
		e.change(func() { e.stopped, e.running = true, 2 })
		if r := step(t, n, MigrationRequest{Do: "finish"}); !strings.Contains(r.Error, "2 of 3 voting servers") || r.Phase != "following" {
			t.Errorf("the cluster took over during an election: %+v", r)
		}
		connected := func() bool {
			link := step(t, n, MigrationRequest{Do: "status"}).Link
			return link != nil && link.Leader != ""
		}
		await(t, "the connection has ended", func() bool { return !connected() })
		e.change(func() { e.running = 1 })
		if r := step(t, n, MigrationRequest{Do: "finish"}); !r.Lacks || r.Phase != "following" {
			t.Errorf("the cluster took over from an ensemble that may have elected another leader: %+v", r)
		}
		e.change(func() { e.stopped = false })
		await(t, "the cluster follows again", connected)
		e.change(func() { e.stopped = true })
		if r := step(t, n, MigrationRequest{Do: "finish"}); r.Error != "" || r.Phase != "serving" {
			t.Fatalf("%+v", r)
		}
		c.awaitPhase("serving")

		// This client has seen a transaction that did not reach the cluster.
		ahead := sdk.DerivedPassword(foreignSession + 1)
		if _, err := n.Open(within(t), sdk.Login{SessionID: foreignSession + 1, Password: ahead[:], LastZxid: e.first + 99}); !errors.Is(err, sdk.ErrNoSession) {
			t.Errorf("a client that has seen more than the cluster has was served: %v", err)
		}
		password := sdk.DerivedPassword(foreignSession)
		seen := int64(foreignEpoch + 1<<32) // from a leader that the cluster does not know of
		client := openClient(t, n, sdk.Login{SessionID: foreignSession, Password: password[:], LastZxid: seen})
		if owner := client.must(get("/mine")).Result.Stat.EphemeralOwner; owner != foreignSession {
			t.Errorf("the ephemeral node belongs to session %#x", owner)
		}
		if zxid := client.must(create("/new", "")).Zxid; zxid <= seen {
			t.Errorf("zxid %#x comes after %#x", zxid, seen)
		}
		fresh := openClient(t, n, sdk.Login{}).Info()
		if fresh.Password != sdk.DerivedPassword(fresh.ID) {
			t.Error("a new session cannot go back to the ensemble")
		}
		if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error == "" {
			t.Error("a cluster that serves clients follows again")
		}
		if r := step(t, n, MigrationRequest{Do: "close"}); r.Error != "" || r.Phase != "closed" {
			t.Errorf("%+v", r)
		}
		if fresh := openClient(t, n, sdk.Login{}).Info(); fresh.Password == sdk.DerivedPassword(fresh.ID) {
			t.Error("the password of a session can still be guessed")
		}
		// The client comes back twice with the old password, because it has not read the first answer.
		openClient(t, n, sdk.Login{SessionID: foreignSession, Password: password[:]})
		client = openClient(t, n, sdk.Login{SessionID: foreignSession, Password: password[:]})
		secret := client.Info().Password
		if secret == password {
			t.Error("the session has kept its password")
		}
		client.must(set("/mine", "now it knows the new one"))
		await(t, "the old password does not count any more", func() bool {
			return !n.opener.mayResume(sdk.Login{SessionID: foreignSession, Password: password[:]})
		})
		openClient(t, n, sdk.Login{SessionID: foreignSession, Password: secret[:]}).must(get("/mine"))
		c.restart(leader) // it has missed the end of the migration
		c.agree()
	})
}

// A connection that breaks during the copy makes the cluster copy everything again. One that breaks later does not.
func TestBrokenCopyBeginsAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newFakeEnsemble(3000)
		e.breakAt = 2999
		c := migrating(t, e)
		if r := step(t, c.nodes[0], MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		c.awaitPhase("following")
		c.awaitNode("/n2999")
		e.change(func() { e.broken = errors.New("broken") })
		await(t, "the cluster connects again", func() bool {
			e.mu.Lock()
			defer e.mu.Unlock()
			return e.attached == 3
		})
		e.change(func() { e.broken = nil })
		e.create("/later")
		c.awaitNode("/later")
		c.agree()
		if r := step(t, c.nodes[0], MigrationRequest{Do: "status"}); r.Nodes != 4+3000+2 {
			t.Errorf("the cluster has %d nodes", r.Nodes)
		}
	})
}

// The leader is closed in the middle of the copy: the next one copies everything again.
func TestLeaderChangesDuringTheCopy(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newFakeEnsemble(20_000)
		e.stall = 19_000
		c := migrating(t, e)
		if r := step(t, c.nodes[0], MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		c.awaitNode("/n10")
		if r := step(t, c.nodes[0], MigrationRequest{Do: "finish"}); r.Phase != "copying" || r.Error == "" {
			t.Errorf("a part of a copy was taken for the whole: %+v", r)
		}
		leader, _ := c.leader()
		c.stop(leader)
		c.awaitPhase("following")
		c.awaitNode("/n19999")
		c.restart(leader)
		c.agree()
	})
}

// The network between the ensemble and the cluster is down until the ensemble has stopped, or the cluster's leader dies
// with what it alone has received. The cluster lacks a transaction, and does not take over before the ensemble has run
// again.
func TestFinishNeedsTheLastTransaction(t *testing.T) {
	for name, dies := range map[string]bool{"network": false, "leader": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				e := newFakeEnsemble(10)
				c := migrating(t, e)
				if r := step(t, c.nodes[0], MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
					t.Fatal(r.Error)
				}
				c.awaitPhase("following")
				e.change(func() { e.cut = true })
				e.create("/unseen")
				e.change(func() { e.stopped = true })
				leader, _ := c.leader()
				if dies {
					c.stop(leader)
					c.leader()
				}
				n := c.nodes[(leader+1)%3]
				if r := step(t, n, MigrationRequest{Do: "finish"}); !r.Lacks || r.Phase != "following" {
					t.Fatalf("the cluster took over without the last transaction: %+v", r)
				}
				e.change(func() { e.cut, e.stopped = false, false })
				c.awaitNode("/unseen")
				e.change(func() { e.stopped = true })
				c.awaitPhase("stopped")
				if dies {
					c.restart(leader)
				}
				if r := step(t, n, MigrationRequest{Do: "finish"}); r.Error != "" || r.Phase != "serving" {
					t.Fatalf("%+v", r)
				}
				c.agree()
			})
		})
	}
}

// An operator may take over although the ensemble still accepts writes.
func TestForcedEndOfAMigration(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := migrating(t, newFakeEnsemble(10))
		if r := step(t, c.nodes[0], MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		c.awaitPhase("following")
		if r := step(t, c.nodes[0], MigrationRequest{Do: "finish", Force: true}); r.Error != "" || r.Phase != "serving" {
			t.Fatalf("%+v", r)
		}
		openClient(t, c.nodes[0], sdk.Login{}).must(create("/own", ""))
		c.agree()
	})
}

func TestMigrationNeedsAnEmptyCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := migrating(t, newFakeEnsemble(0))
		openClient(t, c.nodes[0], sdk.Login{}).must(create("/own", ""))
		if r := step(t, c.nodes[0], MigrationRequest{Do: "start", From: "zk1:2888"}); !strings.Contains(r.Error, "1 nodes of its own") {
			t.Errorf("%+v", r)
		}
		v, _ := c.nodes[0].control.Handle(within(t), sdk.Operator{Identities: []sdk.Identity{{Scheme: "ip", ID: "127.0.0.1"}}}, MigrationRequest{Do: "status"})
		if v.Refusal == nil || v.Refusal.Code != sdk.CodeNoAuth {
			t.Errorf("a stranger is told how the migration is: %+v", v)
		}
	})
}

// A cluster whose disk is almost full does not copy an ensemble, and says so.
func TestMigrationNeedsDiskSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Ensemble: newFakeEnsemble(1), MinFree: 1 << 60})
		await(t, "the cluster has its level", func() bool { return n.Level() == FeatureLevel })
		if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		await(t, "the status names the reason", func() bool {
			link := step(t, n, MigrationRequest{Do: "status"}).Link
			return link != nil && strings.Contains(link.Problem, "disk space")
		})
	})
}
