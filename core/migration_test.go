package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/backup/migrate"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/txn"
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

// follow appends a transaction to the ensemble.
func (e *fakeEnsemble) follow(op sdk.Op) (zxid int64) {
	e.change(func() {
		zxid = e.first + int64(len(e.log)) + 1
		e.log = append(e.log, txn.Followed{Zxid: zxid, Time: 1, Session: foreignSession, Ops: []sdk.Op{op}})
	})
	return zxid
}

// A cluster that follows an ensemble marks private changes, and the marks survive a restart. After the migration a wrong
// clock does not shorten the change log.
func TestFeedOfAMigration(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e, clock := newFakeEnsemble(1), new(wallClock)
		n := openNode(t, Config{ID: "n1", Ensemble: e, Now: clock.now})
		awaitLevel(t, n)
		if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		await(t, "the cluster follows", func() bool { return n.store.Migration().Phase == fsm.PhaseFollowing })
		e.follow(sdk.Op{Kind: sdk.OpCreate, Path: "/opened", Data: []byte("hidden"), ACL: private, Version: -1})
		e.follow(sdk.Op{Kind: sdk.OpSetACL, Path: "/opened", ACL: sdk.OpenACL(), Version: 1})
		last := e.follow(sdk.Op{Kind: sdk.OpSetData, Path: "/opened", Data: []byte("shown"), Version: 1})
		await(t, "the cluster has all transactions", func() bool { return n.store.Zxid() == last })
		if err := (machine{n}).Restore(bytes.NewReader(capture(t, n))); err != nil {
			t.Fatal(err)
		}
		all := make([]sdk.Transaction, 9)
		n.sessions.lock.RLock()
		count, err := n.sessions.state.Feed.After(e.first, all)
		n.sessions.lock.RUnlock()
		if err != nil || count != 3 || !all[0].Changes[0].Private || all[2].Changes[0].Private {
			t.Errorf("after a restart the change log has %+v, %v", all[:count], err)
		}

		e.create("/last")
		await(t, "the cluster follows again", func() bool { return nodes{n.store}.Get("/last").Present })
		if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" { // a copy without a restart after it
			t.Fatal(r.Error)
		}
		await(t, "the cluster has another copy", func() bool { return n.store.Migration().Phase == fsm.PhaseFollowing })
		e.change(func() { e.stopped = true })
		if r := step(t, n, MigrationRequest{Do: "finish"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		c := openClient(t, n, sdk.Login{})
		first := c.must(create("/first", "")).Zxid
		clock.set(year)
		c.must(create("/second", ""))
		if _, err := n.Follow(t.Context(), sdk.Following{From: first - 1}); err != nil {
			t.Errorf("the change log has lost its beginning: %v", err)
		}
	})
}

// A cluster that could not take over what the ensemble has accepted does not serve clients without it, unless it is forced.
func TestMigrationLacksWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newFakeEnsemble(1)
		n := openNode(t, Config{ID: "n1", Ensemble: e})
		awaitLevel(t, n)
		if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		await(t, "the cluster follows", func() bool { return n.store.Migration().Phase == fsm.PhaseFollowing })
		lacks := func() bool { return step(t, n, MigrationRequest{Do: "status"}).Link.Lacks != "" }
		e.change(func() { e.broken = migrate.ErrNoSpace })
		await(t, "the cluster lacks writes", lacks)
		e.change(func() { e.broken = nil })
		await(t, "the cluster has got them", func() bool { return !lacks() })
		e.change(func() { e.broken = migrate.ErrNoSpace })
		await(t, "the cluster lacks writes again", lacks)
		e.change(func() { e.stopped = true })
		if r := step(t, n, MigrationRequest{Do: "finish"}); !strings.Contains(r.Error, "lacks writes") || r.Phase != "following" {
			t.Errorf("the cluster takes over without some writes: %+v", r)
		}
		if r := step(t, n, MigrationRequest{Do: "finish", Force: true}); r.Error != "" || r.Phase != "serving" {
			t.Errorf("forced: %+v", r)
		}
	})
}

// A session gets another password when its client comes back. If the client is not told, because the request is lost behind
// that, the old password still counts.
func TestUntoldPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		n.sessions.lock.Lock()
		n.sessions.state.Migration.Phase = fsm.PhaseServing
		n.sessions.lock.Unlock()
		c := openClient(t, n, sdk.Login{})
		c.must(create("/a", ""))
		n.sessions.lock.Lock()
		n.sessions.state.Migration.Phase = fsm.PhaseClosed
		n.sessions.lock.Unlock()
		info := c.Info()
		login := sdk.Login{SessionID: info.ID, Password: info.Password[:]}
		n.opener.replacePassword(login.SessionID)
		opens := func() bool {
			n.sessions.lock.RLock()
			defer n.sessions.lock.RUnlock()
			return n.sessions.state.Sessions.Get(login.SessionID).Opens(n.sessions.state.CurrentPassword(login.SessionID, login.Password))
		}
		await(t, "the session has another password", func() bool {
			n.sessions.lock.RLock()
			defer n.sessions.lock.RUnlock()
			return len(maps.Collect(n.sessions.state.RenewedSessions())) == 1
		})
		n.opener.confirmPasswords()
		c.must(set("/a", "")) // comes behind the confirmation, if there is one
		if !opens() {
			t.Fatal("the client does not get back into its session")
		}
		told := openClient(t, n, login)
		told.must(set("/a", ""))
		await(t, "the old password does not count any more", func() bool { return !opens() })
	})
}

// following returns a node that has a copy of an ensemble.
func following(t *testing.T, e Ensemble) *Node {
	t.Helper()
	n := openNode(t, Config{ID: "n1", Ensemble: e})
	awaitLevel(t, n)
	if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
		t.Fatal(r.Error)
	}
	await(t, "the cluster follows", func() bool { return n.store.Migration().Phase == fsm.PhaseFollowing })
	return n
}

// Ephemeral nodes without a session go, whether the copy has them or a transaction makes them.
func TestMigrationDeletesOrphans(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const lost = foreignSession + 9
		e := newFakeEnsemble(0)
		for _, path := range []string{"/copied", "/again"} {
			e.nodes = append(e.nodes, txn.ForeignNode{Path: path, ACL: sdk.OpenACL(), Stat: sdk.Stat{Czxid: foreignEpoch + 4, EphemeralOwner: lost}})
		}
		n := following(t, e)
		e.create("/again") // the ensemble has deleted the first one at an election
		e.change(func() {
			late := sdk.Op{Kind: sdk.OpCreate, Path: "/late", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL(), Version: -1}
			e.log = append(e.log, txn.Followed{Zxid: e.first + 2, Time: 1, Session: lost, Ops: []sdk.Op{late}})
			e.stopped = true
		})
		await(t, "the ensemble has stopped", func() bool { return n.store.Migration().Phase == fsm.PhaseStopped })
		if r := step(t, n, MigrationRequest{Do: "finish"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		for path, want := range map[string]bool{"/copied": false, "/late": false, "/again": true, "/mine": true} {
			if got := (nodes{n.store}).Get(path).Present; got != want {
				t.Errorf("%s exists: %v", path, got)
			}
		}
	})
}

// vanishing is an ensemble whose machines do not answer after it has stopped.
type vanishing struct {
	*fakeEnsemble
	abrupt atomic.Bool // the connection ends without a sign that the leader has sent everything
}

func (v *vanishing) Observe(ctx context.Context, from string, zxid int64, to Copier) error {
	return v.fakeEnsemble.Observe(ctx, from, zxid, unsure{to.(VoterCopier), v})
}

func (v *vanishing) CheckStopped(_ context.Context, _, _ string, confirmed []string) error {
	if len(confirmed) == 0 {
		return errors.New("zk1 cannot be reached")
	}
	return nil
}

// unsure turns Stopped into StoppedIf.
type unsure struct {
	VoterCopier
	ensemble *vanishing
}

func (u unsure) Stopped() error {
	if u.ensemble.abrupt.Load() {
		return nil
	}
	return u.StoppedIf([]string{"zk1", "zk2"})
}

// The operator can confirm that unreachable servers have stopped. That does not excuse writes that may be missing.
func TestFinishWithConfirmedServers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := &vanishing{fakeEnsemble: newFakeEnsemble(1)}
		n := following(t, e)
		finish := func(hosts string) MigrationReply { return step(t, n, MigrationRequest{Do: "finish", Stopped: hosts}) }
		connected := func() bool { return step(t, n, MigrationRequest{Do: "status"}).Link.Leader != "" }
		restartAndStop := func(abrupt bool) {
			e.change(func() { e.stopped = false })
			await(t, "the cluster follows", connected)
			e.abrupt.Store(abrupt)
			e.create("/last")
			e.change(func() { e.stopped = true })
			await(t, "the connection has ended, and its records are applied", func() bool {
				link := step(t, n, MigrationRequest{Do: "status"}).Link
				return link.Leader == "" && n.store.Migration().Next >= link.Place
			})
		}
		restartAndStop(false)
		if r := finish(""); r.Error != "zk1 cannot be reached" {
			t.Errorf("%+v", r)
		}
		if r := finish("zk2"); !strings.HasSuffix(r.Error, "add --stopped zk1,zk2") {
			t.Errorf("%+v", r)
		}
		restartAndStop(true)
		if r := finish("zk1,zk2"); !r.Lacks {
			t.Errorf("the end of an earlier connection counts: %+v", r)
		}
		restartAndStop(false)
		if r := finish("zk1,zk2"); r.Error != "" || r.Phase != "serving" || !(nodes{n.store}).Get("/last").Present {
			t.Errorf("%+v", r)
		}
	})
}

// TestImportedState has a cluster begin with what the files of a ZooKeeper server contain. Its client goes on with its
// session, and times are those of now.
func TestImportedState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const owner, last = 0x1000000000000a1, 0x500000007
		hourAgo := time.Now().Add(-time.Hour).UnixMilli()
		state := NewImported(last - 1)
		node := func(path string, ttl, session int64) {
			t.Helper()
			stat := sdk.Stat{Czxid: 5, Mzxid: 5, Pzxid: 5, Ctime: hourAgo, Mtime: hourAgo, EphemeralOwner: session}
			if err := state.Node(&txn.ForeignNode{Path: path, ACL: sdk.OpenACL(), TTL: ttl, Stat: stat}); err != nil {
				t.Fatal(err)
			}
		}
		if err := state.Session(txn.ForeignSession{ID: owner, Timeout: 30000}); err != nil {
			t.Fatal(err)
		}
		node("/", 0, 0)
		node("/lock", 0, owner)
		node("/day", 24*time.Hour.Milliseconds(), 0)
		made := sdk.Op{Kind: sdk.OpCreate, Path: "/late", ACL: sdk.OpenACL(), Version: -1}
		if err := state.Transaction(&txn.Followed{Zxid: last, Time: hourAgo + 5, Ops: []sdk.Op{made}}); err != nil {
			t.Fatal(err)
		}
		var snapshot bytes.Buffer
		if _, err := state.WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		backup := disk.Backup{Snapshot: &snapshot, Index: 1, Term: 1, Name: "x", Entries: func(func(disk.Stored, error) bool) {}}
		if err := disk.Create(dir, []cluster.Member{{ID: "n1", Addr: "127.0.0.1:1"}}, backup); err != nil {
			t.Fatal(err)
		}

		n := openQuiet(t, Config{ID: "n1", Dir: dir, PeerListener: listen(t), Sweep: 10 * time.Millisecond})
		awaitServing(t, n)
		password := sdk.DerivedPassword(owner)
		openClient(t, n, sdk.Login{SessionID: owner, Password: password[:], LastZxid: last})
		const elected = 0x600000000 // clients have seen this zxid if the ensemble had another leader before it stopped
		c := openClient(t, n, sdk.Login{SessionID: owner, Password: password[:], LastZxid: elected})
		if c.Info().ID != owner {
			t.Errorf("the session is %#x", c.Info().ID)
		}
		if lock := c.must(get("/lock")); lock.Result.Stat.EphemeralOwner != owner || lock.Result.Stat.Ctime != hourAgo {
			t.Errorf("/lock has %+v", lock.Result.Stat)
		}
		c.must(create("/now", ""))
		now := c.must(get("/now")).Result.Stat
		if late := time.Since(time.UnixMilli(now.Ctime)).Abs(); late > time.Minute || now.Czxid <= last {
			t.Errorf("/now has %+v", now)
		}
		c.must(sdk.Op{Kind: sdk.OpCreateTTL, Path: "/soon", Mode: sdk.ModeTTL, TTL: 1, ACL: sdk.OpenACL()})
		await(t, "the node with a short time to live goes", func() bool { return c.ask(get("/soon")).Code == sdk.CodeNoNode })
		c.must(get("/day"))
	})
}

// TestMissingACL refuses a state in which nobody has said who may use a node.
func TestMissingACL(t *testing.T) {
	state := NewImported(5)
	if err := state.Node(&txn.ForeignNode{Path: "/a"}); err != nil {
		t.Fatal(err)
	}
	if _, err := state.WriteTo(new(bytes.Buffer)); err == nil || err.Error() != "the ACL of the node /a is missing" {
		t.Error(err)
	}
	setACL := sdk.Op{Kind: sdk.OpSetACL, Path: "/a", ACL: sdk.OpenACL(), Version: 1}
	if err := state.Transaction(&txn.Followed{Zxid: 6, Ops: []sdk.Op{setACL}}); err != nil {
		t.Fatal(err)
	}
	if _, err := state.WriteTo(new(bytes.Buffer)); err != nil {
		t.Error(err)
	}
}
