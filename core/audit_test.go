package core

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// TestAudit: a node tells of the writes of its clients and, when a session ends, of the ephemeral nodes that end with it.
func TestAudit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var mu sync.Mutex // guards told
		var told []*Audited
		n := openNode(t, Config{ID: "n1", Audit: func(a *Audited) {
			mu.Lock()
			defer mu.Unlock()
			told = append(told, a)
		}})
		ann := sdk.Identity{Scheme: "ip", ID: "10.0.0.7"}
		c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{ann}})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/e", Data: []byte("secret"), Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		c.ask(sdk.Op{Kind: sdk.OpDelete, Path: "/none", Version: sdk.AnyVersion})
		c.must(sdk.Op{Kind: sdk.OpCloseSession})
		mu.Lock()
		defer mu.Unlock()
		if len(told) != 3 {
			t.Fatalf("told of %d writes, want 3", len(told))
		}
		for _, a := range told {
			if a.Session != c.Info().ID || !slices.Contains(a.Who, ann) || a.Reply.Zxid == 0 || a.Op.Data != nil {
				t.Errorf("told %+v", a)
			}
		}
		if told[0].Op.Path != "/e" || told[0].Reply.Code != sdk.OK || told[1].Reply.Code != sdk.CodeNoNode {
			t.Errorf("told %+v and %+v", told[0], told[1])
		}
		if !slices.Equal(told[2].Ended, []string{"/e"}) {
			t.Errorf("the session ended with %q", told[2].Ended)
		}
	})
}

// auditLog collects the operators' requests that a server audits, as lines.
type auditLog struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (l *auditLog) add(a *Audited) {
	if a.Operation == "" && a.Op.Kind != sdk.OpReconfig {
		return
	}
	who, result := "anybody", "done"
	if slices.Contains(a.Who, boss) {
		who = "boss"
	}
	if a.Reason != "" {
		result = fmt.Sprintf("failed %d", a.Reply.Code)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf("%s: %s %s: %s", who, a.Operation, a.Request, result))
}

// expect checks the lines since its last call.
func (l *auditLog) expect(t *testing.T, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.lines, want) {
		t.Errorf("audited %q, want %q", l.lines, want)
	}
	l.lines = nil
}

// Every request of an operator leaves exactly one line with the operator's name, whether it is done, refused or fails.
func TestOperatorsRequestsAreAudited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audit := new(auditLog)
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}, Audit: audit.add})
		awaitLevel(t, n)
		noAuth := fmt.Sprintf("failed %d", sdk.CodeNoAuth)
		for _, test := range []struct {
			request           sdk.Reshape
			line, boss, other string
		}{
			{sdk.Reshape{Joining: "server.n2=h2:1:observer", Version: -1}, "reconfig add server.n2=h2:1:observer", "done", noAuth},
			{sdk.Reshape{Leaving: "n2", Version: 1}, "reconfig remove n2", "failed -103", "failed -103"},
			{sdk.Reshape{Members: "backup=", Version: -1}, "reconfig set backup=", "failed -8", "failed -8"},
			{sdk.Reshape{Members: "backup={", Version: -1}, "backup ", "failed 0", noAuth}, // it must not change the members
			{sdk.Reshape{Members: "level=2", Version: -1}, "raiseLevel 2", "done", noAuth},
			{MigrationRequest{Do: "status"}.Reshape(), "migrate status", "done", noAuth},
			{MigrationRequest{Do: "finish", Force: true}.Reshape(), "migrate finish force", "failed 0", noAuth},
			{BackupRequest{Do: "begin"}.Reshape(), "backup begin", "done", noAuth},
			{BackupRequest{Do: "read", ID: 1}.Reshape(), "backup read", "failed 0", noAuth},
		} {
			other, own := test.request, test.request
			openClient(t, n, sdk.Login{}).ask(sdk.Op{Kind: sdk.OpReconfig, Members: &other})
			openClient(t, n, sdk.Login{}).asBoss().ask(sdk.Op{Kind: sdk.OpReconfig, Members: &own})
			audit.expect(t, "anybody: "+test.line+": "+test.other, "boss: "+test.line+": "+test.boss)
		}

		id := openClient(t, n, sdk.Login{}).Info().ID
		for _, who := range [][]sdk.Identity{nil, {boss}, {boss}} {
			_ = n.EndSessionAs(within(t), sdk.Operator{Identities: who}, id) // the lines show the outcomes
		}
		line := fmt.Sprintf("endSession %#x: ", id)
		audit.expect(t, "anybody: "+line+noAuth, "boss: "+line+"done", fmt.Sprintf("boss: %sfailed %d", line, sdk.CodeSessionExpired))

		want := []OperatorCount{
			{Operation: "reconfig", Succeeded: 1, Failed: 5}, {Operation: "raiseLevel", Succeeded: 1, Failed: 1},
			{Operation: "migrate", Succeeded: 1, Failed: 3}, {Operation: "backup", Succeeded: 1, Failed: 5},
			{Operation: "endSession", Succeeded: 1, Failed: 2}, {Operation: "join"}, {Operation: "frontend"}, {Operation: "access"},
			{Operation: "moveLeader"},
		}
		if got := n.OperatorRequests(); !slices.Equal(got, want) {
			t.Errorf("counted %+v", got)
		}
	})
}

// A backup takes many requests, and following the changes never ends. Each gets one line.
func TestBackupHasOneAuditLine(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audit := new(auditLog)
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}, Audit: audit.add})
		c := openClient(t, n, sdk.Login{}).asBoss()
		for range 2 {
			begun := c.askBackup(BackupRequest{Do: "begin"})
			for !c.askBackup(BackupRequest{Do: "read", ID: begun.ID}).End {
			}
			for range 3 {
				c.askBackup(BackupRequest{Do: "changes", Cluster: begun.Cluster, Index: begun.Index, Term: begun.Term})
			}
		}
		audit.expect(t, "boss: backup begin: done", "boss: backup changes: done", "boss: backup begin: done")
	})
}

// A read-only session cannot make an operator's request or a write, and the audit log has both refusals.
func TestRefusalsOfReadOnlySessionsAreAudited(t *testing.T) {
	var audited []*Audited
	n := wired(t, Config{Audit: func(a *Audited) { audited = append(audited, a) }}, nil)
	request := BackupRequest{Do: "begin"}.Reshape()
	for _, op := range []sdk.Op{{Kind: sdk.OpReconfig, Members: &request}, create("/a", ""), {Kind: sdk.OpCloseSession}} {
		n.gate.Open(new(sdk.Login), sdk.SessionInfo{ID: 7, ReadOnly: true}).Judge(t.Context(), 7, []sdk.Identity{boss}, &op)
	}
	if len(audited) != 2 || audited[0].Operation != "backup" || audited[1].Op.Path != "/a" {
		t.Fatalf("audited %+v", audited)
	}
	for _, a := range audited {
		if a.Reply.Code != sdk.CodeNotReadOnly || a.Who[0] != boss {
			t.Errorf("audited %+v", a)
		}
	}
}

// Starting and finishing a migration end the operator's session. The audit log still has that they succeeded.
func TestMigrationStepsAreAuditedWithTheirOutcome(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audit := new(auditLog)
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}, Ensemble: newFakeEnsemble(1), Audit: audit.add})
		awaitLevel(t, n)
		for i, request := range []MigrationRequest{{Do: "start", From: "zk1:2888"}, {Do: "finish", Force: true}} {
			change := request.Reshape()
			_, _ = openClient(t, n, sdk.Login{ReadOnly: true}).asBoss().try(sdk.Op{Kind: sdk.OpReconfig, Members: &change}) // no reply comes
			await(t, "the step is done", func() bool {
				audit.mu.Lock()
				defer audit.mu.Unlock()
				return len(audit.lines) > i && n.store.Migration().Phase >= fsm.PhaseFollowing
			})
		}
		audit.expect(t, "boss: migrate start zk1:2888: done", "boss: migrate finish force: done")
	})
}

// forgetfulLog supports every level, and loses every record.
type forgetfulLog struct{ stalledLog }

func (*forgetfulLog) Levels(context.Context) map[string]uint64 {
	return map[string]uint64{"n1": FeatureLevel}
}

func TestLostRaiseIsAuditedAsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		audit := new(auditLog)
		n := wired(t, Config{Audit: audit.add}, new(forgetfulLog))
		_, _ = n.control.Handle(t.Context(), sdk.Operator{Identities: []sdk.Identity{boss, sdk.Super}}, control.RaiseLevel{Level: FeatureLevel})
		audit.expect(t, fmt.Sprintf("boss: raiseLevel %d: failed %d", FeatureLevel, sdk.CodeSystemError))
	})
}

// A server that joins needs no operator's login, but the leader's audit log has it, and has a refused one.
func TestJoinsAreAudited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audit := new(auditLog)
		leader := openNode(t, Config{ID: "n1", Audit: audit.add})
		joined := openNode(t, Config{ID: "n2", Join: []string{peerAddress(leader)}, Observer: true})
		other := listen(t)
		if _, err := Open(Config{ID: "n1", Dir: t.TempDir(), Join: []string{peerAddress(leader)}, PeerListener: other}); err == nil {
			t.Fatal("a second n1 has joined")
		}
		audit.expect(t, "anybody: join n2="+peerAddress(joined)+": done", "anybody: join n1="+other.Addr().String()+": failed 0")
	})
}

// auditTrail collects what the members of a cluster audit.
type auditTrail struct {
	mu  sync.Mutex // guards all
	all []*Audited
}

func (l *auditTrail) add(a *Audited) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, a)
}

// take returns what was audited since its last call.
func (l *auditTrail) take() (all []*Audited) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all, l.all = l.all, nil
	return all
}

// expectEnds lets every deadline pass, and checks the nodes that the servers have deleted since the last call.
func (l *auditTrail) expectEnds(t *testing.T, want ...string) {
	t.Helper()
	time.Sleep(30 * time.Second)
	synctest.Wait()
	var got []string
	for _, a := range l.take() {
		if a.Ended != nil || a.Cause != "" {
			got = append(got, fmt.Sprintf("%s %v %v %v lease %d by %v", a.Cause, a.Ended, a.Deleted, a.Cleared, a.Op.Lease, a.Who))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("audited %q, want %q", got, want)
	}
}

var auditedAddress = sdk.Identity{Scheme: "ip", ID: "10.0.0.7"}

// However a session ends, the logs of a cluster have its nodes once.
func TestTheNodesOfAnEndedSessionAreAuditedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		trail := new(auditTrail)
		c := openClusterWith(t, Config{Audit: trail.add})
		restart := func(i int) {
			c.nodes[i] = openNode(t, Config{
				ID: c.list[i].ID, Dir: c.dirs[i], Members: c.list, PeerListener: listenAt(t, c.list[i].Addr), Audit: trail.add,
			})
		}
		holder := func(member int, path string) *client {
			holder := openClient(t, c.nodes[member], sdk.Login{Timeout: 10 * time.Second, Identities: []sdk.Identity{auditedAddress}})
			holder.must(sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
			return holder
		}
		named := func(path string) string { return " [" + path + "] [] [] lease 0 by [{ip 10.0.0.7}]" }
		unnamed := func(path string) string { return " [" + path + "] [] [] lease 0 by []" }

		leader, followers := c.leader()
		for _, member := range []int{leader, followers[0]} {
			holder(member, "/closed").must(sdk.Op{Kind: sdk.OpCloseSession})
			_ = holder(member, "/expired").Close()
			if err := c.nodes[followers[0]].EndSession(within(t), holder(member, "/ended").Info().ID); err != nil {
				t.Fatal(err)
			}
			trail.expectEnds(t, named("/closed"), unnamed("/ended"), named("/expired"))
		}

		holder(followers[0], "/restarted")
		c.stop(followers[0])
		restart(followers[0])
		trail.expectEnds(t, unnamed("/restarted"))

		leader, _ = c.leader()
		holder(leader, "/stopped")
		c.stop(leader)
		trail.expectEnds(t, unnamed("/stopped"))
		restart(leader) // it replays its log, and catches up
		trail.expectEnds(t)
	})
}

func TestTheNodesOfLeasesAndSweepsAreAuditedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		trail := new(auditTrail)
		c := openClusterWith(t, Config{Audit: trail.add, Sweep: 10 * time.Second})
		_, followers := c.leader()
		client := openClient(t, c.nodes[followers[0]], sdk.Login{Identities: []sdk.Identity{auditedAddress}})
		for _, op := range []sdk.Op{
			{Kind: sdk.OpGrantLease, Lease: 1, TTL: 5000}, {Kind: sdk.OpPut, Path: "/revoked", Lease: 1}, {Kind: sdk.OpRevokeLease, Lease: 1},
			{Kind: sdk.OpGrantLease, Lease: 2, TTL: 5000}, {Kind: sdk.OpPut, Path: "/leased", Lease: 2},
			{Kind: sdk.OpPut, Path: "/parent", Data: []byte("x"), Lease: 2}, {Kind: sdk.OpPut, Path: "/parent/child"},
			{Kind: sdk.OpCreateTTL, Path: "/timed", Mode: sdk.ModeTTL, TTL: 5000, ACL: sdk.OpenACL()},
			{Kind: sdk.OpPut, Path: "/container/child", Parents: sdk.ModeContainer}, {Kind: sdk.OpDelete, Path: "/container/child"},
		} {
			client.must(op)
		}
		trail.expectEnds(t,
			"leaseExpired [] [/leased] [/parent] lease 2 by []", "leaseRevoked [] [/revoked] [] lease 1 by [{ip 10.0.0.7}]",
			"nodeExpired [] [/container] [] lease 0 by []", "nodeExpired [] [/timed] [] lease 0 by []")
	})
}

func TestARestartedServerAuditsNothingAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		trail := new(auditTrail)
		cfg := Config{ID: "n1", Dir: t.TempDir(), Audit: trail.add}
		n := openNode(t, cfg)
		client := openClient(t, n, sdk.Login{})
		client.must(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		client.must(sdk.Op{Kind: sdk.OpCloseSession})
		trail.expectEnds(t, " [/a] [] [] lease 0 by []")
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		openNode(t, cfg)
		trail.expectEnds(t)
	})
}

// A client cannot keep a write out of the audit log by leaving before the reply.
func TestAWriteWhoseClientHasLeftIsAudited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		trail := new(auditTrail)
		c := openClusterWith(t, Config{Audit: trail.add})
		_, followers := c.leader()
		n := c.nodes[followers[0]]
		for i := range 20 {
			client, op := openClient(t, n, sdk.Login{}), create(fmt.Sprint("/n", i), "")
			if err := client.Submit(within(t), 1, &op); err != nil {
				t.Fatal(err)
			}
			_ = client.Close()
		}
		time.Sleep(time.Second)
		var audited []string
		for _, a := range trail.take() {
			audited = append(audited, a.Op.Path[1:])
		}
		created := openClient(t, n, sdk.Login{}).must(sdk.Op{Kind: sdk.OpGetChildren, Path: "/"}).Result.Children
		created = slices.DeleteFunc(slices.Clone(created), func(name string) bool { return name[0] != 'n' })
		if slices.Sort(audited); len(created) == 0 || !slices.Equal(audited, created) {
			t.Errorf("created %q, audited %q", created, audited)
		}
	})
}

func TestTheAuditLogKnowsWhatIsOnlyClaimed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		trail := new(auditTrail)
		admin, impostor := sdk.Identity{Scheme: "sasl", ID: "admin"}, sdk.Identity{Scheme: boss.Scheme, ID: boss.Shown().ID + ":wrong"}
		own := sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "redis"}
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss, admin}, Audit: trail.add})
		type list = []sdk.Identity
		for _, test := range []struct {
			plugin       string
			who, claimed list
		}{
			{"", list{auditedAddress, admin}, nil},
			{"", list{auditedAddress, boss}, nil},
			{"", list{auditedAddress, impostor}, list{impostor}},
			{"redis", list{auditedAddress, admin}, list{auditedAddress, admin, sdk.Super}},
			{"redis", list{auditedAddress, boss}, list{auditedAddress}},
			{"redis", list{own, sdk.Super}, nil},
			{"other", list{own, sdk.Super}, list{own, sdk.Super}},
		} {
			openClient(t, n, sdk.Login{Frontend: test.plugin, Identities: test.who}).ask(set("/none", ""))
			if got := trail.take()[0].Claimed; !slices.Equal(got, test.claimed) {
				t.Errorf("%v through %q claims %v, want %v", test.who, test.plugin, got, test.claimed)
			}
		}
	})
}

// The writer learns why its write was refused. The audit log does not, if the reason can quote data.
func TestTheAuditLogQuotesNoData(t *testing.T) {
	simulate(t, func(t *testing.T) {
		trail := new(auditTrail)
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}, Audit: trail.add})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{}).asBoss()
		c.ask(create(sdk.GroveRoot, ""))
		c.ask(create("/grove/validators", ""))
		c.must(create("/grove/validators/short", `{"paths": ["/a"], "schema": {"pattern": "^.$"}}`))
		for _, op := range []sdk.Op{
			create("/a", `"secret"`), {Kind: sdk.OpPut, Path: "/a", Data: []byte(`"secret"`)},
			{Kind: sdk.OpMulti, Ops: []sdk.Op{create("/a", `"secret"`)}},
			create("/grove/validators/bad", `{"secret": 1}`),
		} {
			trail.take()
			c.ask(op)
			if told := c.must(get(sdk.RefusalPath)).Result.Data; !strings.Contains(string(told), "secret") {
				t.Errorf("%v: the writer is told %s", op.Kind, told)
			}
			if a := trail.take()[0]; a.Reply.Code == sdk.OK || a.Reason != hiddenReason {
				t.Errorf("%v: audited %v: %s", op.Kind, a.Reply.Code, a.Reason)
			}
		}
	})
}
