package core

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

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
