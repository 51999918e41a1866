package core

import (
	"bytes"
	"maps"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/migrate"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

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
