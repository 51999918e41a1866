package core

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// teams is a server with the spaces red and blue below /apps. Their owners are ruby and bill. Olga has the right rules,
// ada is an administrator, and nora has no role.
type teams struct {
	t    *testing.T
	node *Node
	root *client
}

func openTeams(t *testing.T) *teams { return openTeamsWith(t, new(wordEngine)) }

func openTeamsWith(t *testing.T, engine sdk.Engine) *teams {
	return openTeamsOn(t, Config{ID: "n1", Engine: engine})
}

func openTeamsOn(t *testing.T, cfg Config) *teams {
	w := &teams{t: t, node: openNode(t, cfg)}
	awaitLevel(t, w.node)
	w.root = openClient(t, w.node, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
	w.do(access.Request{Do: access.AddRole, Name: "rulers", Rights: []access.Right{access.RightRules}})
	w.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/apps/red"})
	w.do(access.Request{Do: access.AddSpace, Name: "blue", Path: "/apps/blue"})
	for name, roles := range map[string][]string{"ruby": {"red.owner"}, "bill": {"blue.owner"}, "olga": {"rulers"}, "ada": {"admin"}, "nora": nil} {
		w.do(access.Request{Do: access.AddAccount, Name: name, Roles: roles})
	}
	return w
}

func (w *teams) try(r access.Request) (access.Reply, error) {
	return w.node.Access(within(w.t), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, r)
}

func (w *teams) do(r access.Request) access.Reply {
	w.t.Helper()
	reply, err := w.try(r)
	if err != nil {
		w.t.Fatalf("%s %s: %v", r.Do, r.Name, err)
	}
	return reply
}

// login returns the identities of a new token of an account, which some grants may limit.
func (w *teams) login(account string, limit ...access.Grant) []sdk.Identity {
	w.t.Helper()
	secret, hash := access.NewToken()
	request := access.Request{Do: access.AddToken, Name: account, TokenHash: hash}
	if limit != nil {
		request.Limit = &access.Limit{Grants: limit}
	}
	w.do(request)
	who, err := w.node.LogIn(within(w.t), sdk.Credentials{Secret: secret})
	if err != nil {
		w.t.Fatal(err)
	}
	return who
}

// as opens a session of an account, or for "" one without a login.
func (w *teams) as(account string, limit ...access.Grant) *client {
	w.t.Helper()
	if account == "" {
		return openClient(w.t, w.node, sdk.Login{})
	}
	return openClient(w.t, w.node, sdk.Login{Identities: w.login(account, limit...)})
}

// gets checks the code of a request, or of the first operation that fails in a multi. It returns the reason.
func (c *client) gets(want sdk.Code, op sdk.Op) (reason string) {
	c.t.Helper()
	m := c.ask(op)
	for _, part := range m.Result.Multi {
		m.Code = cmp.Or(m.Code, part.Code)
	}
	if m.Result.Refusal != nil {
		reason = m.Result.Refusal.Reason
	}
	if m.Code != want {
		c.t.Errorf("%v %s: %v (%s), want %v", op.Kind, op.Path, m.Code, reason, want)
	}
	return reason
}

func (c *client) lists(path string, want ...string) {
	c.t.Helper()
	if got := c.must(sdk.Op{Kind: sdk.OpGetChildren, Path: path}).Result.Children; !slices.Equal(got, want) {
		c.t.Errorf("%s has the children %q, want %q", path, got, want)
	}
}

func celRule(name, pattern, expression string) sdk.Op {
	return create(admit.RulesRoot+"/"+name, fmt.Sprintf(`{"paths":[%q],"cel":%q}`, pattern, expression))
}

func deleteOf(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
}
func multiOf(ops ...sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: ops} }

func grantOf(path string, perms sdk.Perm) access.Grant {
	return access.Grant{Path: path, Perms: access.Perms(perms)}
}

// probes returns an operation of each kind that has a path. Those that need a multi are in one.
func probes(path string) (ops []sdk.Op) {
	for kind := sdk.OpCloseSession; kind < 1100+sdk.OpCloseSession; kind++ {
		info, op := kind.Info(), sdk.Op{Kind: kind, Path: path}
		if !info.Request.Path {
			continue
		}
		if info.Request.Data {
			op.Data = []byte("bad")
		}
		if info.Request.ACL {
			op.ACL = sdk.OpenACL()
		}
		if info.Request.Version {
			op.Version = sdk.AnyVersion
		}
		if kind == sdk.OpCreateTTL {
			op.Mode, op.TTL = sdk.ModeTTL, 3_600_000
		}
		if info.Request.Limit {
			op.Limit = 3
		}
		if op.WithData = info.Request.WithData; info.Request.Stat {
			op.Stat = &probedStat
		}
		if info.Request.Type {
			op.Type = sdk.WatchRecursive
		}
		if op.Watch = info.Request.Watch; info.Writes || !info.InMulti {
			ops = append(ops, op)
		}
		if info.InMulti {
			ops = append(ops, multiOf(op))
		}
		if info.InKeeperMultiRead {
			ops = append(ops, sdk.Op{Kind: sdk.OpKeeperMultiRead, Ops: []sdk.Op{op}})
		}
		if info.InMultiRead {
			ops = append(ops, sdk.Op{Kind: sdk.OpMultiRead, Ops: []sdk.Op{{Kind: kind, Path: path}}})
		}
	}
	return ops
}

// probedStat is the Stat of every checkStat, because the text of an answer has its address.
var probedStat sdk.Stat

// An outsider tries every operation on and above a space, and on the nodes that copy its names and data. It gets the same
// answers from a server on which the team has done nothing, and the team's nodes stay as they are.
func TestOutsiderLearnsAndChangesNothing(t *testing.T) {
	const secret = "/apps/red/secret"
	quota := "/zookeeper/quota/apps/red"
	inside := []string{
		secret, secret + "/child", "/apps/red", admit.RulesRoot + "/red:secret", fsm.AuthorsRoot + "/red:secret", admit.ModuleRoot + "/red:secret",
		history.PolicyPath(secret), history.EntriesPath(secret), history.EntriesPath(secret) + "/0000000000", quota, quota + "/zookeeper_stats",
	}
	above := []string{"/apps", admit.RulesRoot, fsm.AuthorsRoot, admit.ModuleRoot, history.PoliciesRoot, "/zookeeper/quota/apps"}
	answers := func(t *testing.T, account string, limit []access.Grant, busy bool) (all []string) {
		w := openTeams(t)
		ruby, outsider := w.as("ruby"), w.as(account, limit...)
		for _, path := range []string{"/grove", admit.RulesRoot, admit.ModuleRoot, history.Root, history.PoliciesRoot, "/zookeeper/quota/apps"} {
			w.root.must(create(path, ""))
		}
		w.root.must(celRule("all", "/**", `newText != "bad"`))
		outsider.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/apps/red", Type: sdk.WatchRecursive})
		if busy {
			ruby.must(celRule("red:secret", secret+"/**", `oldText != "secret" || newText == "secret"`))
			ruby.must(create(admit.ModuleRoot+"/red:secret", "secret"))
			ruby.must(create(history.PolicyPath(secret), `{"keep":5}`))
			ruby.must(create(secret, "secret"))
			ruby.gets(sdk.CodeBadArguments, set(secret, "other"))
			w.root.must(create(quota, ""))
			w.root.must(create(quota+"/zookeeper_stats", ""))
		}
		state := func() (nodes []sdk.Result) {
			for _, path := range inside {
				nodes = append(nodes, w.root.ask(sdk.Op{Kind: sdk.OpGetNode, Path: path}).Result)
			}
			return nodes
		}
		before, denials := state(), len(w.node.Denials())
		note := func(op sdk.Op) {
			m := outsider.ask(op)
			text := fmt.Sprintf("%v %s: %v %q %q %d", op.Kind, op.Path, m.Code, m.Result.Data, m.Result.Children, m.Result.Count)
			for _, part := range m.Result.Multi {
				text += fmt.Sprintf(" [%v %s %q %q]", part.Code, part.Path, part.Data, part.Children)
			}
			if m.Result.Refusal != nil && limit == nil { // otherwise it has the id of the token
				text += m.Result.Refusal.Reason
			}
			all = append(all, fmt.Sprint(text, op.Ops))
		}
		for _, list := range []sdk.Watches{{Data: inside[:2]}, {Child: inside[:2]}, {Exist: inside[:2]}, {Recursive: []string{"/apps/red"}}} {
			list.RelativeZxid = w.node.store.Zxid()
			note(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &list})
			note(sdk.Op{Kind: sdk.OpRemoveWatches, Path: secret, Type: sdk.WatchAny})
		}
		for _, path := range inside {
			for _, op := range probes(path) {
				note(op)
			}
		}
		for _, path := range above {
			for _, op := range probes(path) {
				first := append(op.Ops, op)[0].Kind.Info()
				if first.Lists || op.Kind == sdk.OpGetEphemerals || first.Subtree && path == "/apps" {
					note(op)
				}
			}
		}
		if after := state(); !reflect.DeepEqual(before, after) {
			t.Errorf("the outsider has changed the team's nodes from\n%+v to\n%+v", before, after)
		}
		if list := w.node.Denials(); len(list) != denials {
			t.Errorf("a validator has seen the outsider's write: %+v", list[denials:])
		}
		var who []sdk.Identity
		if account != "" {
			who = w.login(account, limit...)
		}
		for _, rule := range w.node.RulesFor(who) {
			all = append(all, rule.Name)
		}
		return append(all, fmt.Sprint(outsider.events), fmt.Sprint(w.node.DenialsFor(who)))
	}
	for name, c := range map[string]struct {
		account string
		limit   []access.Grant
	}{
		"no login": {}, "no role": {account: "nora"}, "another team": {account: "bill"},
		"the owner's limited token":        {"ruby", []access.Grant{grantOf("/apps/blue", sdk.PermAll)}},
		"an administrator's limited token": {"ada", []access.Grant{grantOf("/grove", sdk.PermAll), grantOf("/zookeeper", sdk.PermAll)}},
	} {
		t.Run(name, func(t *testing.T) {
			var idle, busy []string
			simulate(t, func(t *testing.T) { idle = answers(t, c.account, c.limit, false) })
			simulate(t, func(t *testing.T) { busy = answers(t, c.account, c.limit, true) })
			if len(idle) != len(busy) || len(busy) < 400 {
				t.Fatalf("%d and %d answers", len(idle), len(busy))
			}
			for i := range busy {
				if idle[i] != busy[i] {
					t.Errorf("the answer depends on the team's nodes:\n%s\n%s", idle[i], busy[i])
				}
			}
		})
	}
}

func TestTeamsHistory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby, bill, anybody := w.as("ruby"), w.as("bill"), w.as("")
		ruby.must(create(history.PolicyPath("/apps/red"), `{"keep":1000}`))
		ruby.must(create("/apps/red/a", "one"))
		ruby.must(create("/apps/red/b", "two"))
		entry := history.EntriesPath("/apps/red/a") + "/0000000000"
		if e, err := history.ParseEntry(ruby.must(get(entry)).Result.Data); err != nil || !slices.Equal(e.Who, []string{"sasl:ruby"}) {
			t.Errorf("the writer is %q, %v", e.Who, err)
		}
		ruby.gets(sdk.CodeNoAuth, deleteOf(entry))
		ruby.gets(sdk.CodeNoAuth, create(history.PolicyPath("/apps"), `{"keep":1}`))
		bill.gets(sdk.CodeNoAuth, get(entry))
		w.as("ruby", grantOf("/apps/red/a", sdk.PermRead)).must(get(entry))
		w.as("ruby", grantOf("/apps/red/b", sdk.PermAll)).gets(sdk.CodeNoAuth, get(entry))

		// The history stays within the space's quota, and the policies have a limit.
		w.do(access.Request{Do: access.ChangeSpace, Name: "blue", MaxBytes: new(int64(10_000))})
		bill.must(create(history.PolicyPath("/apps/blue"), `{"keep":1000}`))
		for range 30 {
			bill.must(set("/apps/blue", strings.Repeat("x", 3000)))
		}
		if kept := bill.must(get(history.EntriesPath("/apps/blue"))).Result.Stat.NumChildren; kept != 2 {
			t.Errorf("the history has %d entries of 3,000 bytes", kept)
		}
		for i := range 7 {
			bill.must(create(history.PolicyPath(fmt.Sprint("/apps/blue/", i)), `{"keep":1}`))
		}
		bill.gets(sdk.CodeQuotaExceeded, create(history.PolicyPath("/apps/blue/more"), `{"keep":1}`))
		bill.must(deleteOf(history.PolicyPath("/apps/blue")))
		bill.gets(sdk.CodeNoNode, get(history.EntriesPath("/apps/blue")))

		// Removing the space does not open what it has had, not even at the next change.
		w.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		anybody.must(set("/apps/red/a", "public"))
		anybody.gets(sdk.CodeNoAuth, get(entry))
		anybody.must(get(history.EntriesPath("/apps/red/a") + "/0000000001"))
		ruby.gets(sdk.CodeNoAuth, set(history.PolicyPath("/apps/red"), `{"keep":1}`))
		w.root.must(get(entry))
	})
}

func TestTeamsCannotUseUpCountedSubtreesOrSetQuotas(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby := w.as("ruby")
		for i, want := range []sdk.Code{sdk.OK, sdk.OK, sdk.CodeTooLarge} {
			path := fmt.Sprint("/apps/red/", i)
			ruby.must(create(path, ""))
			ruby.gets(want, sdk.Op{Kind: sdk.OpCountRevisions, Path: path})
		}
		ruby.must(create("/zookeeper/quota/apps", ""))
		ruby.gets(sdk.CodeNoAuth, create("/zookeeper/quota/apps/zookeeper_limits", "count=1"))
		ruby.gets(sdk.CodeNoAuth, create("/zookeeper/quota/apps/red", ""))
		for _, node := range []string{"red", "red/zookeeper_stats", "zookeeper_stats"} {
			w.root.must(create("/zookeeper/quota/apps/"+node, ""))
		}
		ruby.must(get("/zookeeper/quota/apps/red/zookeeper_stats"))
		ruby.gets(sdk.CodeNoAuth, get("/zookeeper/quota/apps/zookeeper_stats"))
	})
}

// restart replaces the state by its own snapshot.
func (w *teams) restart() {
	w.t.Helper()
	if err := (machine{w.node}).Restore(bytes.NewReader(capture(w.t, w.node))); err != nil {
		w.t.Fatal(err)
	}
}

func (w *teams) sameRules(version int64, op sdk.Op) bool {
	return store.Get(w.node.store, func(s *fsm.State) bool { return s.Accounts.SameRules(version, &op) })
}

// doAs carries out a request of an account.
func (w *teams) doAs(account string, r access.Request) {
	w.t.Helper()
	if _, err := w.node.Access(within(w.t), sdk.Operator{Identities: w.login(account)}, r); err != nil {
		w.t.Fatalf("%s: %s %s: %v", account, r.Do, r.Name, err)
	}
}

func giveRoles(account string, roles ...string) access.Request {
	return access.Request{Do: access.ChangeAccount, Name: account, Roles: roles}
}

func TestGuestKeepsItsRulesOutsideSpaces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(multiOf(create("/grove", ""), create(admit.RulesRoot, "")))
		w.as("nora").must(celRule("first", "/other/**", notBad))
		w.doAs("bill", giveRoles("nora", "blue.owner"))
		w.restart()
		nora := w.as("nora")
		nora.must(celRule("second", "/other/**", notBad))
		nora.must(celRule("blue:r", "/apps/blue/**", notBad))
		nora.must(deleteOf(admit.RulesRoot + "/first"))
		nora.lists(admit.RulesRoot, "blue:r", "second")

		w.do(giveRoles("nora", "blue.owner")) // an administrator makes her one of the team
		nora.gets(sdk.CodeNoAuth, deleteOf(admit.RulesRoot+"/second"))
	})
}

func TestGuestKeepsTheSpaceThatPaysForIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.doAs("ruby", giveRoles("nora", "red.owner"))
		for _, account := range []string{"ruby", "nora"} {
			w.doAs("bill", giveRoles(account, "blue.owner"))
			who := w.login(account)
			home := store.Get(w.node.store, func(s *fsm.State) *access.Space { return s.Accounts.HomeOf(who) })
			if home == nil || home.Name != "red" {
				t.Errorf("the home of %s is %+v", account, home)
			}
		}
	})
}

func TestGuestRolesLeaveRoomForOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.doAs("bill", giveRoles("nora", "blue.owner"))
		var roles []string
		for i := range access.MaxAccountRoles {
			roles = append(roles, fmt.Sprint("r", i))
			w.do(access.Request{Do: access.AddRole, Name: roles[i]})
		}
		w.do(giveRoles("nora", roles...))
		w.doAs("ruby", giveRoles("nora", "red.owner"))
		w.do(access.Request{Do: access.RemoveSpace, Name: "blue"})
		if _, err := w.try(giveRoles("nora", "rulers")); err == nil {
			t.Error("the account has passed its limit")
		}
	})
}

func TestOwnerAdmitsNoUserOfAProvider(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, Config{ID: "n1", VerifyToken: func(context.Context, string) (ProviderUser, error) {
			return ProviderUser{Name: "dex:eva", Expires: time.Now().Add(time.Hour), OnlyIfNamed: true}, nil
		}})
		logIn := func(want error) {
			t.Helper()
			if _, err := w.node.LogIn(within(t), sdk.Credentials{Secret: "head.claims.signature"}); !errors.Is(err, want) {
				t.Errorf("the login gets %v, want %v", err, want)
			}
		}
		acl := append(sdk.OpenACL(), sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "dex:eva"}})
		ruby := w.as("ruby")
		for _, op := range []sdk.Op{create("/apps/red/a", ""), celRule("red:r", "/apps/red/x", notBad)} {
			op.ACL = acl
			ruby.must(op)
		}
		ruby.newLease(acl...)
		logIn(sdk.ErrWrongLogin)

		for _, path := range []string{"/first", "/second"} {
			w.root.must(sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: acl})
			logIn(nil)
		}
		w.root.must(deleteOf("/first"))
		logIn(nil)
		w.do(access.Request{Do: access.AddSpace, Name: "second", Path: "/second"})
		logIn(sdk.ErrWrongLogin)
	})
}

func TestOwnerSpoilsNoOpenLeaseOfAnother(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		bill := w.as("bill")
		bill.gets(sdk.CodeNoAuth, leasedPut("/apps/blue/a", w.as("ruby").newLease()))
		lease := w.as("ruby").newLease(sdk.OpenACL()...)
		bill.must(leasedPut("/apps/blue/a", lease))
		w.as("nora").gets(sdk.CodeNoAuth, endOfLease(lease))
		w.as("ruby").must(endOfLease(lease))
		bill.lists("/apps/blue")

		// A team can join the lease of a client without an account, and no stranger ends its lock then.
		for _, user := range []*client{w.as(""), openClient(t, w.node, loginBy("x509", "CN=jobs"))} {
			lease = user.newLease(sdk.OpenACL()...)
			bill.must(leasedPut("/apps/blue/lock", lease))
			user.gets(sdk.CodeNoAuth, endOfLease(lease))
		}
	})
}

func TestWhoeverEndsSessionsRevokesEveryLease(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.do(access.Request{Do: access.AddRole, Name: "oncall", Rights: []access.Right{access.RightSessions}})
		w.do(access.Request{Do: access.AddAccount, Name: "otto", Roles: []string{"oncall"}})
		ruby, otto := w.as("ruby"), w.as("otto")
		lease := ruby.newLease()
		ruby.must(leasedPut("/apps/red/lock", lease))

		w.as("olga").gets(sdk.CodeNoAuth, endOfLease(lease))
		w.as("otto", grantOf("/apps/red", sdk.PermAll)).gets(sdk.CodeNoAuth, endOfLease(lease)) // the token lacks the right
		otto.gets(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpRenewLease, Lease: lease})
		otto.gets(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpGetLease, Lease: lease})
		otto.gets(sdk.CodeNoAuth, leasedPut("/elsewhere", lease))
		ruby.lists("/apps/red", "lock")

		otto.must(endOfLease(lease))
		ruby.lists("/apps/red")
		otto.gets(sdk.CodeNoLease, endOfLease(lease))
	})
}

func TestLostRoleLeavesALeaseToItsUser(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.doAs("bill", giveRoles("ruby", "blue.owner"))
		ruby := w.as("ruby")
		both, onlyBlue := ruby.newLease(sdk.OpenACL()...), ruby.newLease()
		ruby.must(multiOf(leasedPut("/apps/red/a", both), leasedPut("/apps/blue/a", both), leasedPut("/apps/blue/b", onlyBlue)))
		w.doAs("bill", access.Request{Do: access.ChangeAccount, Name: "ruby", RemoveRoles: []string{"blue.owner"}})

		ruby.gets(sdk.CodeNoAuth, endOfLease(onlyBlue))
		w.as("bill").gets(sdk.CodeNoAuth, endOfLease(both))
		w.as("ruby", grantOf("/apps/red", sdk.PermAll)).gets(sdk.CodeNoAuth, endOfLease(both))
		ruby.must(endOfLease(both))
		ruby.lists("/apps/red")
	})
}

// HBase creates its base node at every start, and other programs each node above it too. They continue if the node exists,
// and stop if the server refuses.
func TestOwnerFindsThatItsSpaceExistsBelowAClosedNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.do(access.Request{Do: access.AddSpace, Name: "gone", Path: "/gone"})
		w.do(access.Request{Do: access.AddAccount, Name: "gus", Roles: []string{"gone.owner"}})
		w.root.must(deleteOf("/gone"))
		w.root.must(create("/other", ""))
		for _, path := range []string{"/", "/apps"} {
			closed := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
			w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: closed, Version: sdk.AnyVersion})
		}

		ruby := w.as("ruby")
		for _, path := range []string{"/apps", "/apps/red"} {
			for _, op := range probes(path) {
				switch append(op.Ops, op)[0].Kind {
				case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL:
					ruby.gets(sdk.CodeNodeExists, op)
					w.as("nora").gets(sdk.CodeNoAuth, op)
				}
			}
		}

		for _, path := range []string{"/apps/blue", "/apps/new", "/other"} {
			ruby.gets(sdk.CodeNoAuth, create(path, ""))
		}
		ruby.gets(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpCreate, Path: "/apps", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()})
		w.as("ruby", grantOf("/apps/red", sdk.PermRead)).gets(sdk.CodeNoAuth, create("/apps/red", ""))
		ruby.gets(sdk.CodeNoAuth, create("/gone", ""))
	})
}

// closeNode leaves every client only the right to read a node.
func (w *teams) closeNode(path string) {
	w.t.Helper()
	w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: readOnlyACL, Version: sdk.AnyVersion})
}

var readOnlyACL = []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}

func leasedPut(path string, lease int64) sdk.Op {
	return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte("v"), Lease: lease}
}

func (c *client) newLease(acl ...sdk.ACL) int64 {
	c.t.Helper()
	return c.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: time.Hour.Milliseconds(), ACL: acl}).Result.Attributes.Lease
}

func endOfLease(id int64) sdk.Op { return sdk.Op{Kind: sdk.OpRevokeLease, Lease: id} }

// The keys are older than their space, so its root is a container.
func TestRootOfASpaceOutlastsItsKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, Config{ID: "n1", Sweep: time.Second})
		openKeys(t, w.node).must(onKeys(putKey("/shop/leader", "a"), putKey("/other/k", "a")))
		w.closeNode("/etcd")
		w.do(access.Request{Do: access.AddSpace, Name: "shop", Path: "/etcd/shop"})
		w.do(access.Request{Do: access.AddAccount, Name: "ann", Roles: []string{"shop.owner"}})
		w.root.must(onKeys(deleteKeys(oneKey("/other/k"))))
		w.restart()
		leased := putKey("/shop", "v")
		leased.Lease = w.as("ann").newLease()

		for _, story := range [][]sdk.Op{
			{onKeys(deleteKeys(sdk.KeyPrefix("/shop/")))},
			{onKeys(putKey("/shop", "v")), onKeys(deleteKeys(oneKey("/shop")))},
			{onKeys(putKey("/shop", "v"), putKey("/shop/k", "v")), onKeys(deleteKeys(sdk.KeyPrefix("/shop")))},
			{onKeys(leased), endOfLease(leased.Lease)},
		} {
			ann := w.as("ann")
			for _, op := range story {
				ann.must(op)
			}
			time.Sleep(3 * time.Second)
			w.as("ada").lists("/etcd", "shop")
			if status, err := w.node.KeyStatus(t.Context(), etcd); err != nil || status.Keys != 0 {
				t.Fatalf("%d keys are left (%v)", status.Keys, err)
			}
		}
	})
}

func TestTeamCreatesItsMissingRootBelowAClosedNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.closeNode("/")
		ruby, program := w.as("ruby"), w.as("ruby", grantOf("/apps/red/app", sdk.PermAll))
		removeAll := sdk.Op{Kind: sdk.OpDeleteTree, Path: "/apps", Version: sdk.AnyVersion}
		w.root.must(removeAll)

		// The way to the space gives no right outside it.
		for _, op := range []sdk.Op{
			create("/apps", "data"), leasedPut("/apps/other", 0), leasedPut("/apps/blue/a", 0), {Kind: sdk.OpPut, Path: "/apps"},
			{Kind: sdk.OpCreate, Path: "/apps", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()},
		} {
			ruby.gets(sdk.CodeNoAuth, op)
		}
		w.as("nora", grantOf("/", sdk.PermAll), grantOf("/apps/red", sdk.PermAll)).gets(sdk.CodeNoAuth, create("/apps", ""))
		w.root.gets(sdk.CodeNoNode, get("/apps"))
		if can := w.do(access.Request{Do: access.Can, Name: "ruby", Operation: "create", Path: "/apps/red/a"}).Decision; !can.Allowed {
			t.Errorf("can says no: %s", can.Because)
		}

		for _, restore := range []func(){
			func() { ruby.must(multiOf(create("/apps", ""), create("/apps/red", "data"))) },
			func() {
				ruby.must(multiOf(create("/apps", ""), sdk.Op{Kind: sdk.OpCreate, Path: "/apps/red", ACL: readOnlyACL}))
			},
			func() { ruby.must(leasedPut("/apps/red/a/b", 0)) },
			func() { program.must(leasedPut("/apps/red/app/b", 0)) },
			func() { w.root.must(leasedPut("/apps/red/a", 0)) },
		} {
			restore()
			ruby.must(leasedPut("/apps/red/a/next", 0))
			ruby.gets(sdk.CodeNoAuth, create("/apps/other", ""))
			w.root.must(removeAll)
		}

		// A root with a time to live ends as its creator has asked.
		ruby.must(create("/apps", ""))
		ruby.must(sdk.Op{Kind: sdk.OpCreateTTL, Path: "/apps/red", Mode: sdk.ModeTTL, TTL: 100, ACL: sdk.OpenACL()})
		await(t, "the end of the root", func() bool { return ruby.ask(get("/apps/red")).Code == sdk.CodeNoNode })
		ruby.must(create("/apps/red", ""))
	})
}

// countKeysOfApps makes /apps a root of keys, in which the spaces red and blue lie.
func (w *teams) countKeysOfApps() {
	w.root.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/apps"})
	w.root.must(set("/apps", fmt.Sprintf(`{"czxid":%d}`, w.root.must(get("/apps")).Result.Stat.Czxid)))
}

// enableKeysOfApps does what etcd's auth enable does, and returns the name of the new space.
func (w *teams) enableKeysOfApps() string {
	w.t.Helper()
	w.countKeysOfApps()
	by := sdk.Operator{Identities: append(w.login("ada"), access.KeysFrontend("/apps"))}
	for _, r := range []access.Request{
		{Do: access.AddRole, Name: "apps/root"}, {Do: access.AddAccount, Name: "apps/root", Roles: []string{"apps/root"}}, {Do: access.EnableKeys},
	} {
		r.Keys = "/apps"
		_, err := w.node.Access(within(w.t), by, r)
		if err != nil {
			w.t.Fatal(err)
		}
	}
	spaces := w.do(access.Request{Do: access.ListSpaces}).Spaces
	return spaces[slices.IndexFunc(spaces, func(s access.Space) bool { return s.ForKeys })].Name
}

// Ruby pushes the oldest revisions out of a root that she shares with Bill. He keeps writing, and only her space is named.
func TestRevisionsOfASharedRootCountBySpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		w := openTeamsOn(t, cfg)
		w.countKeysOfApps()
		put := func(c *client, key string, size int) {
			noise := make([]byte, size)
			_, _ = rand.Read(noise)
			c.must(sdk.Op{Kind: sdk.OpKeys, Path: "/apps", Keys: &sdk.KeyTxn{Then: []sdk.KeyStep{putData(key, noise)}}})
		}
		expect := func(when string) {
			time.Sleep(2 * time.Second)
			synctest.Wait()
			red, blue := w.storedBy("red", usage.RevisionBytes), w.storedBy("blue", usage.RevisionBytes)
			if !red.NearLimit() || blue.NearLimit() || blue.Amount < red.Amount/4 || blue.Amount > red.Amount/2 {
				t.Errorf("%s red has %+v, and blue %+v", when, red, blue)
			}
		}
		ruby, bill := w.as("ruby"), w.as("bill")
		for range 140 {
			put(bill, "/blue/a", 3000)
			put(ruby, "/red/a", 9000)
		}
		expect("at first")
		if w.node.Vitals().KeyHistoryDropped == 0 {
			t.Error("no revision was dropped")
		}
		put(bill, "/blue/a", 3000)
		_ = w.node.Close()
		w.node = openNode(t, cfg)
		expect("after a restart")
	})
}

func TestTeamDoesNotLearnTheSizeOfAllKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		all := w.enableKeysOfApps()
		for range 3 {
			w.root.must(sdk.Op{Kind: sdk.OpKeys, Path: "/apps", Keys: &sdk.KeyTxn{Then: []sdk.KeyStep{putData("/a", nil)}}})
			time.Sleep(time.Second)
		}
		for _, c := range []struct {
			account, space string
			sees           bool
		}{{"ruby", "red", true}, {"ruby", all, false}, {"ada", all, true}} {
			reply, err := w.node.Access(within(t), sdk.Operator{Identities: w.login(c.account)}, access.Request{Do: access.ListSpaces, Name: c.space})
			if err != nil {
				t.Fatal(err)
			}
			if s := reply.Spaces[0]; (s.Nodes > 0 || s.Bytes > 0 || s.WriteRate > 0) != c.sees || s.HidesUse == c.sees {
				t.Errorf("%s sees %+v", c.account, s)
			}
		}
	})
}

// The space of auth enable is no team, so the denials in it count against their writers.
func TestFloodOfDenialsAmongAllKeysLeavesThoseOfOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.enableKeysOfApps()
		w.do(access.Request{Do: access.AddRole, Name: "writers", Grants: []access.Grant{grantOf("/apps/count", sdk.PermAll)}})
		w.root.must(create("/apps/count", "1"))
		w.root.ask(create(sdk.GroveRoot, ""))
		w.root.must(create(admit.RulesRoot, ""))
		w.root.must(celRule("few", "/apps/count", "new < 5"))
		denied := func(account string, times int) {
			w.do(access.Request{Do: access.ChangeAccount, Name: account, Roles: []string{"writers"}})
			c := w.as(account)
			for range times {
				c.ask(set("/apps/count", "7"))
			}
		}
		denied("bill", 1)
		denied("ruby", 260)
		if want := (usage.Use{Resource: usage.Denials, User: "bill", Amount: 1, Limit: 256}); !slices.Contains(Uses(w.node), want) {
			t.Errorf("the denials are %+v", w.node.door.DenialUses())
		}
	})
}

// Every member counts the writes of a space. An outsider's count in its own, and a removed space leaves no counts behind.
func TestUseOfSpacesIsCounted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1", "n2")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		owner, outsider := c.login("a", 1, 0), c.login("b", 1, 0)
		for range 20 {
			owner.must(set("/a", "12345678"))
			outsider.ask(set("/a", "x"))
			outsider.ask(sdk.Op{Kind: sdk.OpSync, Path: "/a"})
		}
		letPass(2 * time.Second)
		if use := c.use("a"); use.Writes != 20 || use.WrittenBytes != 200 || use.Nodes != 1 {
			t.Errorf("%+v", use)
		}
		list := access.Request{Do: access.ListSpaces}
		if spaces := c.manage(list).Spaces; spaces[0].WriteRate != 2 || spaces[0].ByteRate != 20 || spaces[1].WriteRate != 4 {
			t.Errorf("%+v", spaces)
		}
		letPass(10 * time.Second)
		if spaces := c.manage(list).Spaces; spaces[0].WriteRate != 0 {
			t.Errorf("later: %+v", spaces)
		}
		c.manage(access.Request{Do: access.RemoveSpace, Name: "a", Force: true})
		if all := c.nodes[0].SpaceStats(); len(all) != 1 {
			t.Errorf("after the removal: %+v", all)
		}
		c.manage(access.Request{Do: access.AddSpace, Name: "a", Path: "/a"})
		if use := c.use("a"); use.Writes != 0 {
			t.Errorf("a new space of the same name: %+v", use)
		}
	})
}

// No kind of write takes a space beyond its quota, and a space that is beyond it can shrink.
func TestQuotaOfASpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		owner, long := c.login("a", 0, 0), strings.Repeat("x", 200)
		owner.must(create("/a/data", long))
		owner.must(create("/a/spare", ""))
		lease := owner.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: 60_000, ACL: sdk.OpenACL()}).Result.Attributes.Lease
		limit := func(nodes, bytes int64) {
			c.manage(access.Request{Do: access.ChangeSpace, Name: "a", MaxNodes: &nodes, MaxBytes: &bytes})
		}
		refusals := int64(0)
		refuses := func(ops ...sdk.Op) {
			t.Helper()
			for _, op := range ops {
				before := c.use("a")
				code := owner.outcome(op)
				refusals++
				if after := c.use("a"); code != sdk.CodeQuotaExceeded || after.Nodes != before.Nodes || after.Bytes != before.Bytes {
					t.Errorf("%v %.20s, mode %v: %v, and %+v became %+v", op.Kind, op.Path, op.Mode, code, before.Space, after.Space)
				}
			}
		}
		creates := func(data string) []sdk.Op {
			as := func(kind sdk.OpKind, mode sdk.CreateMode, ttl int64) sdk.Op {
				return sdk.Op{Kind: kind, Path: "/a/new", Data: []byte(data), ACL: sdk.OpenACL(), Mode: mode, TTL: ttl}
			}
			leased := put("/a/new", data)
			leased.Lease = lease
			return []sdk.Op{
				create("/a/new", data), as(sdk.OpCreate2, sdk.ModeEphemeral, 0), as(sdk.OpCreate, sdk.ModeEphemeralSequential, 0),
				as(sdk.OpCreateContainer, sdk.ModeContainer, 0), as(sdk.OpCreateTTL, sdk.ModeTTL, 60_000),
				put("/a/new", data), leased, multiOf(set("/a/spare", ""), create("/a/new", data)),
			}
		}

		limit(3, 0)
		refuses(creates("")...)
		owner.must(multiOf(remove("/a/spare"), create("/a/spare", "")))
		limit(5, 0)
		refuses(put("/a/x/y/z", ""), multiOf(create("/a/x", ""), create("/a/y", ""), create("/a/z", "")))
		owner.must(put("/a/x/y", ""))

		limit(0, c.use("a").Bytes+150)
		longACL := append(sdk.OpenACL(), sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: long}})
		refuses(creates(long)...)
		refuses(set("/a/spare", long), put("/a/spare", long), create("/a/"+long, ""), put("/a/"+long+"/x", ""),
			sdk.Op{Kind: sdk.OpCreate, Path: "/a/new", ACL: longACL},
			sdk.Op{Kind: sdk.OpSetACL, Path: "/a/spare", ACL: longACL, Version: sdk.AnyVersion},
			multiOf(set("/a/spare", long[:100]), set("/a/x", long[:100])))
		owner.must(set("/a/spare", long[:150]))
		refuses(set("/a/spare", long[:151]))

		limit(1, 1)
		for _, op := range []sdk.Op{
			set("/a/data", long), set("/a/data", "less"), put("/a/data", ""), remove("/a/spare"), deleteTree("/a/x"),
			{Kind: sdk.OpSetACL, Path: "/a/data", ACL: sdk.OpenACL(), Version: sdk.AnyVersion},
		} {
			owner.must(op)
		}
		c.login("b", 0, 0).must(create("/b/new", long))
		if a, b := c.use("a").OverQuota, c.use("b").OverQuota; a != refusals || b != 0 {
			t.Errorf("the spaces count %d and %d refusals, want %d and 0", a, b, refusals)
		}
	})
}
