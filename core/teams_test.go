package core

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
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
