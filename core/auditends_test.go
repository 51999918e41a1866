package core

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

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
