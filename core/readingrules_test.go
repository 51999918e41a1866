package core

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// putRule creates or replaces a rule.
func (c *client) putRule(name, rule string) sdk.Message {
	c.t.Helper()
	c.ask(create(admit.Root, ""))
	c.ask(create(admit.RulesRoot, ""))
	if m := c.ask(create(admit.RulesRoot+"/"+name, rule)); m.Code != sdk.CodeNodeExists {
		return m
	}
	return c.ask(set(admit.RulesRoot+"/"+name, rule))
}

// pipeline submits all operations without waiting, and returns their replies.
func (c *client) pipeline(ops ...sdk.Op) (replies []sdk.Message) {
	for i := range ops {
		if err := c.Submit(within(c.t), uint64(i), &ops[i]); err != nil {
			c.t.Error(err)
			return nil
		}
	}
	for dst := make([]sdk.Message, 64); len(replies) < len(ops); {
		n, err := c.Next(within(c.t), dst)
		if err != nil {
			c.t.Error(err)
			return nil
		}
		replies = append(replies, dst[:n]...)
	}
	return replies
}

func TestValidWritesToOneNodeAllSucceedOnEveryMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, judge(func(sdk.Write) error { return nil }))
		first := openClient(t, c.nodes[0], sdk.Login{})
		first.must(create("/busy", ""))
		first.enforce("/busy", "old")
		var writers sync.WaitGroup
		for i := range 48 {
			writer, ops := openClient(t, c.nodes[i%3], sdk.Login{}), make([]sdk.Op, 6)
			for i := range ops {
				ops[i] = set("/busy", "1")
			}
			writers.Go(func() {
				for _, m := range writer.pipeline(ops...) {
					if m.Code != sdk.OK {
						t.Errorf("session %d: %v", i, m.Code)
					}
				}
			})
		}
		writers.Wait()
		var calls int64
		for _, n := range c.nodes {
			calls += n.Rules()[0].Calls
		}
		if writes := int64(48 * 6); calls > 8*writes {
			t.Errorf("%d writes were judged %d times", writes, calls)
		}
	})
}

func TestARuleSeesOnlyWhatItsAuthorMayRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		login := []sdk.Identity{{Scheme: "digest", ID: "alice:hash"}}
		private := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}
		alice, stranger := openClient(t, n, sdk.Login{Identities: login}), openClient(t, n, sdk.Login{})
		const rule = `{"builtin": "monotonic", "paths": ["/secret*"], "on_error": "allow"}`
		reason := func(m sdk.Message) string {
			if m.Result.Refusal == nil {
				return m.Code.Error()
			}
			return m.Result.Refusal.Reason
		}

		// The create is not applied yet when the set arrives.
		stranger.putRule("r", `{"cel": "newText != '4711'", "paths": ["/secret*"], "kinds": ["set"]}`)
		replies := alice.pipeline(sdk.Op{Kind: sdk.OpCreate, Path: "/secret", Data: []byte("4711"), ACL: private}, set("/secret", "4712"))
		if got := reason(replies[1]); !strings.Contains(got, "its author may not read") {
			t.Errorf("the stranger's rule sees data that is being written: %s", got)
		}
		stranger.putRule("r", rule)
		if got := reason(alice.ask(set("/secret", ""))); !strings.Contains(got, "its author may not read") {
			t.Errorf("the stranger's rule sees old data: %s", got)
		}
		if m := stranger.ask(sdk.Op{Kind: sdk.OpDelete, Path: fsm.AuthorsRoot + "/r", Version: sdk.AnyVersion}); m.Code != sdk.CodeNoAuth {
			t.Errorf("deleting the author: %v", m.Code)
		}

		alice.putRule("r", rule)
		if got := reason(alice.ask(set("/secret", "1"))); got != "/secret: must grow, and is 4711" {
			t.Errorf("the writer gets %q", got)
		}
		if m := stranger.ask(set("/secret", "1")); m.Code != sdk.CodeNoAuth || m.Result.Refusal != nil {
			t.Errorf("a client that may neither read nor write gets %v, %v", m.Code, m.Result.Refusal)
		}
		if m := stranger.ask(create("/secret", "1")); m.Code != sdk.CodeNodeExists || m.Result.Refusal != nil {
			t.Errorf("creating the node again gives %v, %v", m.Code, m.Result.Refusal)
		}
		probe := func(data string) string {
			return fmt.Sprint(stranger.ask(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpCheck, Path: "/none"}, set("/secret", data)}}).Result)
		}
		if probe("1") != probe("9999") {
			t.Errorf("a multi reveals the verdict: %s, %s", probe("1"), probe("9999"))
		}
		seen := func(who []sdk.Identity) string {
			text, _ := json.Marshal([]any{n.ClusterDenials(within(t), who), n.RulesFor(who)[0].LastDenial})
			return string(text)
		}
		if strings.Contains(seen(nil), "is 4711") || !strings.Contains(seen(login), "is 4711") {
			t.Errorf("a stranger sees %s\nalice sees %s", seen(nil), seen(login))
		}
		if acl := stranger.must(sdk.Op{Kind: sdk.OpGetACL, Path: fsm.AuthorsRoot + "/r"}).Result.ACL; strings.Contains(fmt.Sprint(acl), "hash") {
			t.Errorf("the author's password hash is public: %v", acl)
		}
		alice.must(sdk.Op{Kind: sdk.OpDelete, Path: admit.RulesRoot + "/r", Version: sdk.AnyVersion})
		if m := alice.ask(get(fsm.AuthorsRoot)); m.Code != sdk.CodeNoNode {
			t.Errorf("the author outlives the rule: %v", m.Code)
		}
	})
}

func TestRulesOfTheReleasesKeepTheirRightsAndNewKindsNeedLevel3(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Engine: judge(growing)})
		awaitLevel(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = 2 })
		alice := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "sasl", ID: "alice"}}})
		alice.must(sdk.Op{Kind: sdk.OpCreate, Path: "/n", Data: []byte("1"), ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}})
		stranger := openClient(t, n, sdk.Login{})
		stranger.enforce("/n", "old")
		const rule = `{"cel": "true", "paths": ["/other"]}`
		if refusal := stranger.putRule("r", rule).Result.Refusal; refusal == nil || !strings.Contains(refusal.Reason, "needs feature level 3") {
			t.Errorf("at level 2: %v", refusal)
		}
		n.store.Update(func(m *fsm.Machine) { m.Level = 3 })
		if m := stranger.putRule("r", rule); m.Code != sdk.OK {
			t.Errorf("at level 3: %v", m.Result.Refusal)
		}
		for _, key := range []string{"strict", "ratchet"} {
			refusal := stranger.putRule("s", `{"schema": false, "paths": ["/other"], "`+key+`": true}`).Result.Refusal
			if refusal == nil || !strings.Contains(refusal.Reason, "needs feature level 4 for the key "+key) {
				t.Errorf("%s at level 3: %v", key, refusal)
			}
		}
		alice.must(set("/n", "2"))
	})
}

func TestASessionReadsItsLastRefusalAndTheClusterListsAll(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		awaitLevel(t, c.nodes[0])
		writer, other := openClient(t, c.nodes[0], sdk.Login{}), openClient(t, c.nodes[1], sdk.Login{})
		writer.putRule("short", `{"cel": "size(newText) < 3", "message": "too long", "paths": ["/*"]}`)
		multi := sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{create("/b", "1"), create("/c", "123")}}
		replies := writer.pipeline(create("/a", "123"), get(sdk.RefusalPath), multi, get("/chroot"+sdk.RefusalPath), get(sdk.RefusalPath+"/0"))
		first := `{"validator":"short","reason":"/a: too long","op":0,"path":"/a","code":-8}`
		for i, want := range map[int]string{1: first, 3: `{"validator":"short","reason":"/c: too long","op":1,"path":"/c","code":-8}`, 4: first} {
			if got := string(replies[i].Result.Data); got != want {
				t.Errorf("reply %d: %s, want %s", i, got, want)
			}
		}
		other.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
		if m := other.ask(get(sdk.RefusalPath)); m.Code != sdk.CodeNoNode {
			t.Errorf("another session reads %s", m.Result.Data)
		}
		other.ask(create("/d", "123"))
		var got []string
		all := c.nodes[2].ClusterDenials(within(t), nil)
		for _, d := range all.Denials {
			got = append(got, d.Member+d.Path)
		}
		if fmt.Sprint(got) != "[n1/a n1/c n2/d]" || len(all.Missing) > 0 {
			t.Errorf("%v, missing %v", got, all.Missing)
		}
	})
}
