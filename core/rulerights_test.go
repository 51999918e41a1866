package core

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

const notBad = `newText != "bad"`

func TestOwnerManagesRulesUnderAClosedRoot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}, Version: sdk.AnyVersion})
		ruby, bill := w.as("ruby"), w.as("bill")
		ruby.must(celRule("red:r", "/apps/red/**", notBad))
		ruby.gets(sdk.CodeBadArguments, create("/apps/red/a", "bad"))
		bill.must(create("/apps/blue/a", "bad"))
		for _, pattern := range []string{"/**", "/apps/*/a", "/apps/red*", "/apps/reddish", "/apps/blue/**"} {
			ruby.gets(sdk.CodeBadArguments, celRule("red:wide", pattern, "false"))
		}
		ruby.gets(sdk.CodeNoAuth, celRule("blue:r", "/apps/red/**", notBad))
		if why := ruby.gets(sdk.CodeNoAuth, celRule("plain", "/apps/red/**", notBad)); !strings.Contains(why, "SPACE:NAME") {
			t.Errorf("the refusal does not say how to name the rule: %s", why)
		}
		w.as("ruby", grantOf("/apps/red/a", sdk.PermAll)).gets(sdk.CodeNoAuth, deleteOf(admit.RulesRoot+"/red:r"))

		// A team has its own limit, and leaves that of the cluster alone.
		for i := range 15 {
			ruby.must(celRule(fmt.Sprint("red:", i), "/apps/red/x", "true"))
		}
		ruby.gets(sdk.CodeBadArguments, celRule("red:more", "/apps/red/x", "true"))
		bill.must(celRule("blue:r", "/apps/blue/x", "true"))
		bill.lists(admit.RulesRoot, "blue:r")
		olga := w.as("olga")
		for i := range 64 {
			olga.must(celRule(fmt.Sprint("r", i), "/x", "true"))
		}
		olga.must(deleteOf(admit.RulesRoot + "/red:r"))
		ruby.must(create("/apps/red/a", "bad"))
	})
}

func TestOperatorsRulesAreOutOfReachUnderAnOpenRoot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby, anybody := w.as("ruby"), w.as("")
		w.root.must(create("/grove", ""))
		w.root.must(create(admit.RulesRoot, ""))
		w.as("olga").must(celRule("all", "/apps/**", notBad))
		first := create(admit.RulesRoot+"/red:first", `{"paths":["/apps/red/**"],"cel":"newText != 'bad'","order":-9}`)
		ruby.must(first)
		ruby.must(create("/apps/red/a", "good")) // the right rules lets the rule see the writes that it judges
		if by := ruby.ask(set("/apps/red/a", "bad")).Result.Refusal.Validator; by != "all" {
			t.Errorf("%s has run before the operator's rule", by)
		}
		for _, pattern := range []string{"/**", "/a*/**", "/*/red", "/apps/blue/x/*"} {
			anybody.gets(sdk.CodeBadArguments, celRule("mine", pattern, "false"))
		}
		for i, pattern := range []string{"/*", "/apps/green/**", "/other/**"} {
			anybody.must(celRule(fmt.Sprint("mine", i), pattern, "true"))
		}
		w.restart()
		for _, c := range []*client{w.as("ruby"), w.as("")} {
			c.gets(sdk.CodeNoAuth, get(admit.RulesRoot+"/all"))
			c.gets(sdk.CodeNoAuth, deleteOf(admit.RulesRoot+"/all"))
		}
	})
}

func TestRulesWhenASpaceComesAndGoes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		anybody, ruby := w.as(""), w.as("ruby")
		anybody.install("early", "bad", "/green/**")
		green := access.Request{Do: access.AddSpace, Name: "green", Path: "/green"}
		anybody.must(create(admit.ModuleRoot+"/green:x", ""))
		if _, err := w.try(green); err == nil {
			t.Fatal("the space has captured a module")
		}
		anybody.must(deleteOf(admit.ModuleRoot + "/green:x"))
		if warning := w.do(green).Warning; !strings.Contains(warning, "early") {
			t.Errorf("no warning of the rule: %q", warning)
		}
		w.root.must(create("/green/a", "bad"))

		ruby.must(celRule("red:r", "/apps/red/**", notBad))
		ruby.gets(sdk.CodeBadArguments, create("/apps/red/a", "bad"))
		if _, err := w.try(access.Request{Do: access.RemoveSpace, Name: "red"}); err == nil {
			t.Fatal("a space with rules was removed without force")
		}
		w.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		if list := w.node.DenialsFor(nil); len(list) > 0 {
			t.Errorf("the denials of the space are public now: %+v", list)
		}
		w.root.lists(admit.RulesRoot, "early")
	})
}

func TestRuleSeesTheAccountButNotTheToken(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.as("ruby").must(celRule("red:r", "/apps/red/**", `caller == ["sasl:ruby"] || caller == ["sasl:ada", "super"]`))
		w.do(access.Request{Do: access.RevokeToken, Name: w.do(access.Request{Do: access.ListTokens, Name: "ruby"}).Tokens[0].ID})
		w.as("ruby").must(create("/apps/red/a", "x"))
		w.as("ada").must(set("/apps/red/a", "y"))
	})
}

// scriptEngine has modules that refuse every write with the data of the node that their code names. The module "wait"
// accepts a write when the channel lets it.
type scriptEngine struct {
	started, proceed chan struct{}
}

type scriptValidator struct {
	scriptEngine
	code string
}

func (e scriptEngine) Load(_ context.Context, m sdk.Module) (sdk.Validator, error) {
	return scriptValidator{e, string(m.Code)}, nil
}

func (scriptValidator) Name() string { return "script" }

func (v scriptValidator) Validate(_ context.Context, w sdk.Write) error {
	if v.code != "wait" {
		return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: "read " + string(w.Tree.Get(v.code).Data)}
	}
	v.started <- struct{}{}
	<-v.proceed
	return nil
}

// installScript uploads a module and installs its rule. Prefix is SPACE: or "".
func (c *client) installScript(prefix, name, code, pattern string) (module string) {
	c.t.Helper()
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(code)))
	module = admit.ModuleRoot + "/" + prefix + digest
	c.must(create(module, fmt.Sprintf(`{"size":%d,"chunks":1}`, len(code))))
	c.must(create(module+"/0000", code))
	c.must(create(admit.RulesRoot+"/"+prefix+name, fmt.Sprintf(`{"module":%q,"paths":[%q],"reads":"tree"}`, digest, pattern)))
	return module
}

func TestReasonsKeepTheDataOfASpaceInIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsWith(t, scriptEngine{})
		ruby, bill := w.as("ruby"), w.as("bill")
		ruby.must(create("/apps/red/key", "secret"))
		module := ruby.installScript("red:", "own", "/apps/red/key", "/apps/red/a")
		bill.installScript("blue:", "spy", "/apps/red/key", "/apps/blue/a")
		w.do(access.Request{Do: access.ChangeAccount, Name: "bill", Roles: []string{"red.owner"}})
		if why := bill.gets(sdk.CodeBadArguments, create("/apps/blue/a", "")); !strings.Contains(why, "outside /apps/blue") {
			t.Errorf("the rule of a space has read another: %s", why)
		}
		w.do(access.Request{Do: access.ChangeAccount, Name: "bill", RemoveRoles: []string{"red.owner"}})
		w.as("bill").gets(sdk.CodeNoAuth, deleteOf(module+"/0000"))
		if why := ruby.gets(sdk.CodeBadArguments, create("/apps/red/a", "")); why != "read secret" {
			t.Errorf("the owner gets the reason %q", why)
		}

		anybody := w.as("")
		for _, author := range []string{"ada", "olga"} {
			w.as(author).installScript("", author, "/apps/red/key", "/"+author)
			if why := anybody.gets(sdk.CodeBadArguments, create("/"+author, "")); strings.Contains(why, "secret") {
				t.Errorf("the rule of %s tells an outsider: %s", author, why)
			}
			w.root.must(deleteOf(admit.RulesRoot + "/" + author))
			shared := strings.Replace(module, "red:", "", 1)
			w.root.must(multiOf(deleteOf(shared+"/0000"), deleteOf(shared)))
		}
		for account, want := range map[string]int{"nora": 0, "bill": 0, "olga": 0, "ruby": 1, "ada": 2} {
			if list := fmt.Sprint(w.node.DenialsFor(w.login(account))); strings.Count(list, "secret") != want {
				t.Errorf("%s sees %s", account, list)
			}
		}
	})
}

func TestTeamsModulesHaveALimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby, chunk := openTeams(t).as("ruby"), strings.Repeat("x", 1_000_000)
		for i := range 33 {
			ruby.must(create(fmt.Sprint(admit.ModuleRoot, "/red:", i), chunk))
		}
		ruby.gets(sdk.CodeQuotaExceeded, create(admit.ModuleRoot+"/red:more", chunk))
	})
}

// While a write of red is with its validator, blue changes its rules and writes. The write of red is judged only once.
func TestTeamsRulesDelayOnlyThatTeam(t *testing.T) {
	simulate(t, func(t *testing.T) {
		engine := scriptEngine{make(chan struct{}, 9), make(chan struct{})}
		w := openTeamsWith(t, engine)
		ruby, bill := w.as("ruby"), w.as("bill")
		ruby.installScript("red:", "slow", "wait", "/apps/red/*")
		version, _ := w.node.door.Version()
		done := make(chan sdk.Code)
		for i, c := range []*client{ruby, w.as("ruby")} {
			go func() {
				m, _ := c.try(create(fmt.Sprint("/apps/red/", i), "x"))
				done <- m.Code
			}()
		}
		if synctest.Wait(); len(engine.started) != 1 {
			t.Errorf("%d validators of one team run at once", len(engine.started))
		}
		bill.must(celRule("blue:r", "/apps/blue/**", notBad))
		bill.must(create("/apps/blue/a", "x"))
		close(engine.proceed)
		if a, b := <-done, <-done; a != sdk.OK || b != sdk.OK || len(engine.started) != 2 {
			t.Errorf("%v and %v after %d calls", a, b, len(engine.started))
		}

		w.restart()
		red, blue := set("/apps/red/0", ""), set("/apps/blue/a", "")
		for _, stale := range []sdk.Op{blue, multiOf(red, blue), {Kind: sdk.OpDeleteTree, Path: "/apps"}, celRule("blue:s", "/apps/blue", "true")} {
			if w.sameRules(version, stale) {
				t.Errorf("%v %s passes by the new rule", stale.Kind, stale.Path)
			}
		}
		if !w.sameRules(version, red) || w.sameRules(version-1, red) {
			t.Error("a snapshot forgets whose rules have changed")
		}
		if w.as("olga").must(celRule("all", "/**", notBad)); w.sameRules(version, red) {
			t.Error("a write passes by an operator's new rule")
		}
	})
}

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

func TestRuleOfLevel2KeepsItsRights(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Engine: judge(growing)})
		awaitLevel(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = 2 })
		alice := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "sasl", ID: "alice"}}})
		stranger := openClient(t, n, sdk.Login{})
		stranger.enforce("/n", "old")
		alice.must(sdk.Op{Kind: sdk.OpCreate, Path: "/n", Data: []byte("1"), ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}})
		n.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor })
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

// ownPath returns the path below base at which a client asks about its operation.
func ownPath(base string, op sdk.Op) string {
	return fmt.Sprintf("%s%s/crc32-%d", op.Path, base, crc32.ChecksumIEEE(op.Data))
}

// All threads write before any of them reads, and several write to one node.
func TestThreadsOfAConnectionReadTheirOwnRefusals(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		shared, other := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		shared.putRule("short", `{"checks": [{"cel": "size(newText) < 3", "message": "not {{ newText }}"}], "paths": ["/*"]}`)
		write := func(thread int) sdk.Op { return create(fmt.Sprint("/n", thread%5), fmt.Sprint("value", thread/5)) }
		const threads = 257 // one more than a connection keeps
		for thread := range threads - 1 {
			shared.ask(write(thread))
		}
		shared.ask(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{create("/b", "1"), write(threads - 1)}})
		if m := shared.ask(get(ownPath(sdk.RefusalPath, write(0)))); m.Code != sdk.CodeNoNode {
			t.Errorf("the oldest refusal is kept: %v %s", m.Code, m.Result.Data)
		}
		for thread := 1; thread < threads; thread++ {
			op := write(thread)
			got := shared.ask(get(ownPath(sdk.RefusalPath, op))).Result.Data
			if want := fmt.Sprintf(`"%s: not %s"`, op.Path, op.Data); !strings.Contains(string(got), want) {
				t.Fatalf("thread %d reads %s, want %s", thread, got, want)
			}
		}
		if m := other.ask(get(ownPath(sdk.RefusalPath, write(1)))); m.Code != sdk.CodeNoNode {
			t.Errorf("another session reads %s", m.Result.Data)
		}

		long := func(i int) sdk.Op { return create(fmt.Sprint("/", strings.Repeat("x", 4000), i), "123") }
		for i := range 70 {
			shared.ask(long(i))
		}
		oldest, newest := shared.ask(get(ownPath(sdk.RefusalPath, long(0)))), shared.ask(get(ownPath(sdk.RefusalPath, long(69))))
		if oldest.Code != sdk.CodeNoNode || newest.Code != sdk.OK {
			t.Errorf("of more than 256 KiB of refusals, the oldest gives %v, and the newest %v", oldest.Code, newest.Code)
		}
	})
}

func TestThreadsOfAConnectionReadTheirOwnWarnings(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		shared := openClient(t, n, sdk.Login{})
		shared.putRule("short", `{"checks": [{"cel": "size(newText) < 3", "message": "not {{ newText }}", "warn": true}], "paths": ["/*"]}`)
		first, second, clean := create("/a", "first"), set("/a", "second"), set("/a", "1")
		shared.pipeline(first, second, clean)
		for _, op := range []sdk.Op{first, second} {
			if got := shared.ask(get(ownPath(sdk.WarningsPath, op))).Result.Data; !strings.Contains(string(got), "not "+string(op.Data)) {
				t.Errorf("the write of %s has the warnings %s", op.Data, got)
			}
		}
		if m := shared.ask(get(ownPath(sdk.WarningsPath, clean))); m.Code != sdk.CodeNoNode {
			t.Errorf("a write without a warning has %s", m.Result.Data)
		}
	})
}

// createFor returns the create of a node that only one account may use.
func createFor(account, path, data string) sdk.Op {
	op := create(path, data)
	op.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: account}}}
	return op
}

// atLevel4 lets the server store what release 0.4.0 stores. The function that it returns confirms the upgrade.
func (w *teams) atLevel4() (confirm func()) {
	w.node.store.Update(func(m *fsm.Machine) { m.Level = 4 })
	return func() {
		w.node.store.Update(func(m *fsm.Machine) {
			if err := m.Apply(&batch.Entry{Time: m.Time, Term: m.Term}, []txn.Txn{{Kind: txn.Raise, Level: FeatureLevel}}); err != nil {
				w.t.Error(err)
			}
		})
	}
}

func TestRuleKeepsItsRightsWhateverBecomesOfItsAuthor(t *testing.T) {
	for _, release := range []string{"this", "0.4.0"} {
		t.Run(release, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w, confirm := openTeams(t), func() {}
				if release == "0.4.0" {
					confirm = w.atLevel4()
				}
				w.do(access.Request{Do: access.AddRole, Name: "red.writer", Grants: []access.Grant{grantOf("/apps/red/olga", sdk.PermAll)}})
				w.do(access.Request{Do: access.ChangeAccount, Name: "olga", Roles: []string{"red.writer"}})
				w.do(access.Request{Do: access.AddAccount, Name: "web", Roles: []string{"red.owner"}})
				w.as("ruby").mustPutRule("red:r", portRule("/apps/red/ruby*", ""))
				w.as("ada").mustPutRule("ada", portRule("/apps/red/ada*", ""))
				w.as("olga").mustPutRule("olga", portRule("/apps/red/olga*", ""))
				w.as("ruby", grantOf("/apps/red", sdk.PermAll)).mustPutRule("red:limited", portRule("/apps/red/limited", ""))
				confirm()

				check := func() {
					t.Helper()
					web := w.as("web")
					for _, op := range []sdk.Op{
						create("/apps/red/ruby", "{}"), create("/apps/red/olga", "{}"), create("/apps/red/limited", "{}"),
						createFor("web", "/apps/red/ada", "{}"),
					} {
						web.must(op)
						web.stores(op.Path, `{"port":80}`)
						web.must(deleteOf(op.Path))
					}
					web.isRefusedWith(create("/apps/red/ruby", "[1"), "/apps/red/ruby")
					web.isRefusedWith(createFor("web", "/apps/red/ruby", "{}"), "its author may not read")
					web.isRefusedWith(createFor("web", "/apps/red/olga", "{}"), "its author may not read")
					web.isRefusedWith(create("/apps/red/olga2", "{}"), "its author may not write")
				}
				check()
				for _, author := range []string{"ruby", "ada", "olga"} {
					w.do(access.Request{Do: access.RemoveAccount, Name: author})
				}
				w.do(access.Request{Do: access.RemoveRole, Name: "red.writer"})
				w.do(access.Request{Do: access.RemoveRole, Name: "rulers"})
				check()
				for author, roles := range map[string][]string{"ruby": {"admin"}, "ada": nil, "olga": {"admin"}} {
					w.do(access.Request{Do: access.AddAccount, Name: author, Roles: roles})
				}
				check()
				w.restart()
				check()
			})
		})
	}
}

// Before the upgrade is confirmed, a rule has only the record of release 0.4.0.
func TestRuleOfTheReleaseBeforeKeepsWhatItsRecordProves(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		confirm := w.atLevel4()
		w.do(access.Request{Do: access.AddAccount, Name: "web", Roles: []string{"red.owner"}})
		w.as("ruby").mustPutRule("red:r", portRule("/apps/red/*", ""))
		w.as("olga").must(celRule("all", "/apps/**", notBad))
		w.root.stores(fsm.AuthorsRoot+"/all", `{"operator":true,"accounts":["olga"]}`)
		web := w.as("web")
		w.do(access.Request{Do: access.RemoveAccount, Name: "ruby"})
		w.do(access.Request{Do: access.RemoveAccount, Name: "olga"})
		web.must(create("/apps/red/a", "{}"))
		web.stores("/apps/red/a", `{"port":80}`)

		time.Sleep(time.Second)
		w.do(access.Request{Do: access.AddAccount, Name: "olga", Roles: []string{"admin"}})
		for _, step := range []func(){func() {}, confirm} {
			step()
			web.must(set("/apps/red/a", "{}"))
			w.as("bill").isRefusedWith(createFor("bill", "/apps/blue/a", "good"), "its author may not read")
		}
	})
}

func TestRuleKeepsTheLimitOfItsToken(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsWith(t, scriptEngine{})
		w.as("bill").must(create("/apps/blue/key", "secret"))
		secret, hash := access.NewToken()
		w.do(access.Request{Do: access.AddToken, Name: "ada", TokenHash: hash, Limit: &access.Limit{
			Grants: []access.Grant{grantOf("/apps/red", sdk.PermAll)}, Rights: []access.Right{access.RightRules},
		}})
		who, err := w.node.LogIn(within(t), sdk.Credentials{Secret: secret})
		if err != nil {
			t.Fatal(err)
		}
		openClient(t, w.node, sdk.Login{Identities: who}).installScript("", "spy", "/apps/blue/key", "/apps/red/a")
		w.do(access.Request{Do: access.RevokeToken, Name: access.TokenID(hash)})
		w.root.isRefusedWith(create("/apps/red/a", ""), "its author may not read")
	})
}

func TestATokenCannotTakeOverARuleWhoseNodesItMayNotRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		const path, rule = admit.RulesRoot + "/red:r", `{"paths": ["/apps/red/config/*"], "cel": "newText != 'bad'", "mode": "%s"}`
		ruby := w.as("ruby")
		ruby.must(create("/apps/red/config", ""))
		ruby.must(create("/apps/red/config/a", "good"))
		ruby.must(create(path, fmt.Sprintf(rule, "enforce")))
		secret, hash := access.NewToken()
		w.do(access.Request{Do: access.AddToken, Name: "ada", TokenHash: hash, Limit: &access.Limit{
			Grants: []access.Grant{grantOf("/apps/blue", sdk.PermAll)}, Rights: []access.Right{access.RightRules},
		}})
		who, err := w.node.LogIn(within(t), sdk.Credentials{Secret: secret})
		if err != nil {
			t.Fatal(err)
		}
		private := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: "ruby"}}}
		ruby.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/apps/red/config/a", ACL: private, Version: sdk.AnyVersion})
		token := openClient(t, w.node, sdk.Login{Identities: who})
		token.isRefusedWith(set(path, fmt.Sprintf(rule, "enforce")), "would refuse every write")
		ruby.must(set("/apps/red/config/a", "better"))
		token.must(set(path, fmt.Sprintf(rule, "off")))
		ruby.must(set(path, fmt.Sprintf(rule, "enforce")))
	})
}

func TestNewSpaceInheritsNothingOfTheOneBefore(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.do(access.Request{Do: access.ChangeAccount, Name: "olga", Roles: []string{"red.owner"}})
		w.as("olga").mustPutRule("port", portRule("/apps/red/port", ""))
		ruby := w.as("ruby")
		ruby.must(celRule("red:r", "/apps/red/a", notBad))
		ruby.gets(sdk.CodeBadArguments, create("/apps/red/a", "bad"))
		ruby.gets(sdk.CodeBadArguments, celRule("red:plan", "/apps/red/a", "the plan"))
		ruby.gets(sdk.CodeBadArguments, create(history.PolicyPath("/apps/red/plan"), "no policy"))
		if list := w.node.DenialsFor(w.login("ruby")); len(list) != 3 {
			t.Errorf("the owner sees %+v", list)
		}

		w.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		if list := w.node.DenialsFor(nil); len(list) > 0 {
			t.Errorf("everybody sees %+v", list)
		}
		w.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/apps/red"})
		w.do(access.Request{Do: access.ChangeAccount, Name: "nora", Roles: []string{"red.owner"}})
		nora, who := w.as("nora"), w.login("nora")
		if denials, rules := w.node.DenialsFor(who), w.node.RulesFor(who); len(denials)+len(rules) > 0 {
			t.Errorf("the next owner sees %+v and %+v", denials, rules)
		}
		nora.must(create("/apps/red/a", "bad"))
		nora.isRefusedWith(create("/apps/red/port", "{}"), "its author may not write")
		nora.must(celRule("red:r", "/apps/red/a", notBad))
		if rule := w.node.RulesFor(who)[0]; rule.Denied != 0 || rule.LastDenial != nil {
			t.Errorf("the new rule begins with %+v", rule)
		}
	})
}

func TestStatusOfAPrivateRuleHidesItsPatterns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := &teams{t: t, node: openNode(t, Config{ID: "n1"})}
		awaitLevel(t, w.node)
		w.do(access.Request{Do: access.AddRole, Name: "rulers", Rights: []access.Right{access.RightRules}})
		for name, roles := range map[string][]string{"olga": {"rulers"}, "ada": {"admin"}, "nora": nil} {
			w.do(access.Request{Do: access.AddAccount, Name: name, Roles: roles})
		}
		ada := w.as("ada")
		ada.putRule("r", `{"cel": "true", "paths": ["/merger/**"], "exclude": ["/merger/acme"]}`)
		sees := func(name string) bool {
			return strings.Contains(fmt.Sprint(w.node.RulesFor(w.login(name))[0]), "/merger")
		}
		if !sees("nora") {
			t.Error("an open rule hides its patterns")
		}
		ada.must(sdk.Op{Kind: sdk.OpSetACL, Path: admit.RulesRoot + "/r", Version: sdk.AnyVersion, ACL: []sdk.ACL{{Identity: sdk.Anyone}}})
		for name, want := range map[string]bool{"olga": true, "ada": true, "nora": false} {
			if sees(name) != want {
				t.Errorf("%s sees the patterns: %t", name, !want)
			}
		}
	})
}

func TestTeamLearnsNoNameOfAnotherFromRules(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.do(access.Request{Do: access.AddAccount, Name: "both", Roles: []string{"red.owner", "blue.owner"}})
		w.as("both", grantOf("/apps/red", sdk.PermAll), grantOf("/apps/blue/plan", sdk.PermRead)).must(celRule("red:r", "/apps/red/a", notBad))
		if record := w.as("ruby").must(get(fsm.AuthorsRoot + "/red:r")).Result.Data; strings.Contains(string(record), "blue") {
			t.Errorf("the record of the author is %s", record)
		}

		w.as("olga").must(celRule("all", "/shared", notBad))
		w.as("bill").gets(sdk.CodeBadArguments, create("/shared", "bad"))
		for account, want := range map[string]string{"bill": "[[{sasl bill}]]", "olga": "[[{sasl bill}]]", "nora": "[[]]", "ruby": "[]"} {
			var writers [][]sdk.Identity
			for _, denial := range w.node.DenialsFor(w.login(account)) {
				writers = append(writers, denial.Who)
			}
			if got := fmt.Sprint(writers); got != want {
				t.Errorf("%s sees the writers %s, want %s", account, got, want)
			}
		}
		w.as("ruby").lists(admit.RulesRoot, "red:r")
	})
}

// withDigests is teams.as for a client that also sends some credentials of the scheme digest.
func (w *teams) withDigests(account string, credentials ...string) *client {
	w.t.Helper()
	c := w.as(account)
	for _, credential := range credentials {
		c.must(sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte(credential)})
	}
	return c
}

func hashOf(credential string) string {
	_, hash, _ := strings.Cut(digest.Identity([]byte(credential)).ID, ":")
	return hash
}

func digestACL(credential string) []sdk.ACL {
	return []sdk.ACL{{Perms: sdk.PermAll, Identity: digest.Identity([]byte(credential))}, {Perms: sdk.PermRead, Identity: sdk.Anyone}}
}

func TestNoSecretReachesARuleAHistoryOrTheFeed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		limits := feed.Default()
		limits.Details = true
		w := openTeamsOn(t, Config{ID: "n1", Feed: limits, Engine: judge(func(write sdk.Write) error {
			write.Warn(0, fmt.Sprint(write.Identities, write.Ops[0].ACL))
			return nil
		})})
		ruby := w.as("ruby")
		ruby.installScript("red:", "tell", "tell", "/apps/red/*")
		ruby.must(create(history.PolicyPath("/apps/red"), `{"keep":5}`))
		from := ruby.must(get("/apps/red")).Zxid
		token, _ := access.NewToken()
		credentials := []string{"ruby:mistyped", "password-alone", token + ":"}
		write := create("/apps/red/a", "x")
		write.ACL = digestACL("partner:other")
		reply := w.withDigests("ruby", credentials...).must(write)

		changes, err := w.node.Follow(within(t), sdk.Following{From: from, Details: true, Paths: []string{write.Path}})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Close()
		got := make([]sdk.Transaction, 64)
		count, err := changes.Next(within(t), got)
		if err != nil {
			t.Fatal(err)
		}
		entries := history.EntriesPath(write.Path)
		first := ruby.must(sdk.Op{Kind: sdk.OpGetChildren, Path: entries}).Result.Children[0]
		for place, text := range map[string]string{
			"the rule":    fmt.Sprint(reply.Result.Warnings),
			"the denials": fmt.Sprint(w.node.Denials()[0].Who),
			"the feed":    fmt.Sprint(got[count-1].Writer),
			"the history": string(ruby.must(get(entries + "/" + first)).Result.Data),
		} {
			secrets := []string{token, "password-alone", sdk.SchemeCredential, hashOf("partner:other")}
			for _, credential := range credentials {
				secrets = append(secrets, hashOf(credential))
			}
			for _, secret := range secrets {
				if strings.Contains(text, secret) {
					t.Errorf("%s has %s: %s", place, secret, text)
				}
			}
			if strings.Count(text, "ruby") != 2 {
				t.Errorf("%s lacks a name of the writer: %s", place, text)
			}
		}
		if acl := w.root.must(sdk.Op{Kind: sdk.OpGetACL, Path: write.Path}).Result.ACL; acl[0] != write.ACL[0] {
			t.Errorf("the node has the ACL %v", acl)
		}
	})
}

func TestRulesStillTellDigestUsersApart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		olga, joe, forger := w.as("olga"), w.withDigests("ruby", "joe:right"), w.withDigests("ruby", "joe:guess")
		olga.must(create(admit.RulesRoot+"/owner", `{"builtin":"owner","paths":["/owned"]}`))
		owned := create("/owned", "")
		owned.ACL = digestACL("joe:right")
		forger.gets(sdk.CodeNoAuth, owned)
		joe.must(owned)

		// A rule of the cluster compares a hash that it has already.
		full := "digest:joe:" + hashOf("joe:right")
		olga.must(celRule("named", "/named", fmt.Sprintf("%q in caller", full)))
		olga.must(celRule("stored", "/stored", `op == "create" || oldText in caller`))
		forger.gets(sdk.CodeBadArguments, create("/named", "x"))
		joe.must(create("/named", "x"))
		joe.must(create("/stored", full))
		forger.gets(sdk.CodeBadArguments, set("/stored", "x"))
		joe.must(set("/stored", "x"))

		// What a rule has got for one client, it gets for no other.
		olga.must(create(admit.RulesRoot+"/tell", `{"paths":["/tell"],"checks":[{"cel":"false","message":"{{ caller }}"}]}`))
		if a, b := joe.gets(sdk.CodeBadArguments, create("/tell", "x")), forger.gets(sdk.CodeBadArguments, create("/tell", "x")); a == b {
			t.Errorf("both clients are %s", a)
		}

		// No team can test the guess of a password, and only an administrator that of an account's.
		w.as("ruby").must(celRule("red:guess", "/apps/red/a", fmt.Sprintf("!(%q in caller)", full)))
		olga.must(celRule("guess", "/apps/red/a", fmt.Sprintf("!(%q in caller)", "digest:ruby:"+hashOf("ruby:right"))))
		for _, name := range []string{"joe", "ruby"} {
			right := w.withDigests("ruby", name+":right").gets(sdk.CodeBadArguments, create("/apps/red/a", "x"))
			wrong := w.withDigests("ruby", name+":wrong").gets(sdk.CodeBadArguments, create("/apps/red/a", "x"))
			if right != wrong {
				t.Errorf("a right guess gives %q, and a wrong one %q", right, wrong)
			}
		}
	})
}

// panicked is the failure of a module that has printed this.
type panicked string

func (panicked) Error() string   { return "module trapped" }
func (p panicked) Trace() string { return string(p) }

func TestOnlyThoseWhoManageARuleSeeItsPanic(t *testing.T) {
	for _, mode := range []string{"enforce", "warn"} {
		simulate(t, func(t *testing.T) {
			w := openTeamsOn(t, Config{ID: "n1", Engine: judge(func(sdk.Write) error { return panicked("panic: secret") })})
			w.do(access.Request{Do: access.AddRole, Name: "writers", Grants: []access.Grant{grantOf("/apps/red", sdk.PermAll)}})
			w.do(access.Request{Do: access.AddAccount, Name: "wendy", Roles: []string{"writers"}})
			ruby := w.as("ruby")
			ruby.installScript("red:", "tell", "tell", "/apps/red/*")
			rule := string(ruby.must(get(admit.RulesRoot + "/red:tell")).Result.Data)
			ruby.must(set(admit.RulesRoot+"/red:tell", strings.TrimSuffix(rule, "}")+`,"mode":"`+mode+`"}`))

			result := w.as("wendy").ask(create("/apps/red/a", "x")).Result
			if said := fmt.Sprint(result.Refusal, result.Warnings); !strings.Contains(said, "trapped") || strings.Contains(said, "secret") {
				t.Errorf("%s: the writer gets %s", mode, said)
			}
			for _, user := range []struct {
				name string
				who  []sdk.Identity
				sees bool
			}{
				{"the owner", w.login("ruby"), true},
				{"an administrator", w.login("ada"), true},
				{"the writer", w.login("wendy"), false},
				{"the owner's limited token", w.login("ruby", grantOf("/apps/red/a", sdk.PermAll)), false},
				{"an operator who may not read the space", w.login("olga"), false},
				{"another team", w.login("bill"), false},
				{"a stranger", nil, false},
			} {
				for _, shown := range []string{fmt.Sprint(w.node.DenialsFor(user.who)), fmt.Sprint(w.node.RulesFor(user.who))} {
					if strings.Contains(shown, "secret") != user.sees {
						t.Errorf("%s: %s sees %s", mode, user.name, shown)
					}
				}
			}
		})
	}
}

// tellsReadFuel is an engine whose modules refuse with the most fuel that their reads may add.
type tellsReadFuel struct{}

func (tellsReadFuel) Load(_ context.Context, m sdk.Module) (sdk.Validator, error) {
	return judge(func(sdk.Write) error {
		return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: fmt.Sprint("up to ", m.ReadFuel, " fuel")}
	}), nil
}

func TestReadsAddLimitedFuelToTheModuleOfASpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeamsOn(t, Config{ID: "n1", Engine: tellsReadFuel{}}).as("ruby")
		ruby.installScript("red:", "tell", "tell", "/apps/red/*")
		ruby.expectReason(create("/apps/red/a", "x"), "up to 500000000 fuel")
	})
}

// The rules of these tests keep one digest login, which has the name of an account, from writing a node.
const (
	bannedLogin = "nora:right"
	bannedPath  = "/apps/red/a"
	hashFailure = "validator failed: it compares the hash of digest:nora,"
)

var bannedIdentity = "digest:nora:" + hashOf(bannedLogin)

// banningModule refuses a write that has the banned login among its identities or in its ACL.
func banningModule(write sdk.Write) error {
	all := slices.Clone(write.Identities)
	for _, entry := range write.Ops[0].ACL {
		all = append(all, entry.Identity)
	}
	if slices.Contains(all, digest.Identity([]byte(bannedLogin))) {
		return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: "banned"}
	}
	return nil
}

func banningRule(name, keys string) sdk.Op {
	return create(admit.RulesRoot+"/"+name, fmt.Sprintf(`{"paths":[%q],%s}`, bannedPath, keys))
}

// openBans returns a server on which some nodes name the banned login.
func openBans(t *testing.T) *teams {
	w := openTeamsWith(t, judge(banningModule))
	w.as("bill").installScript("blue:", "first", "plain", "/apps/blue/a") // for a team, the server creates the folders
	w.root.must(sdk.Op{Kind: sdk.OpDelete, Path: admit.RulesRoot + "/blue:first", Version: sdk.AnyVersion})
	w.root.must(create(bannedPath, ""))
	w.root.must(create("/apps/red/list", fmt.Sprintf("[%q]", bannedIdentity)))
	w.root.must(create("/apps/red/"+strings.ReplaceAll(bannedIdentity, "/", "%2F"), ""))
	return w
}

// An administrator's rule tells the login from another one of its name. The same rule of a team fails for both.
func TestARuleWithAHashKeepsItsVerdictsOrFails(t *testing.T) {
	absent := fmt.Sprintf("!('%s' in caller)", bannedIdentity)
	for name, rule := range map[string]struct {
		keys, code string
		listed     bool // the status names the team's rule before any write
	}{
		"expression":     {keys: `"cel":"` + absent + `"`, listed: true},
		"on_error allow": {keys: `"on_error":"allow","cel":"` + absent + `"`, listed: true},
		"schema":         {keys: `"schema":{},"checks":[{"cel":"` + absent + `"}]`, listed: true},
		"two literals":   {keys: `"cel":"` + absent[:25] + "' + '" + absent[25:] + `"`, listed: true},
		"hash alone":     {keys: `"cel":"!caller.exists(c, c.endsWith('` + hashOf(bannedLogin) + `'))"`},
		"parameters":     {keys: `"params":"/apps/red/list","cel":"!caller.exists(c, c in params)"`},
		"other node":     {keys: `"cel":"!caller.exists(c, c in before.data('/apps/red/list'))"`},
		"name of a node": {keys: `"cel":"!caller.exists(c, after.has('/apps/red/' + c.replace('/', '%2F')))"`},
		"code":           {code: "textbeforenora:" + hashOf(bannedLogin) + "=textafter", listed: true},
		"code, no name":  {code: "textbefore" + hashOf(bannedLogin) + "textafter"},
		"code in UTF-16": {code: strings.Join(strings.Split(bannedIdentity, ""), "\x00"), listed: true},
		"code with URL":  {code: url.QueryEscape(bannedIdentity), listed: true},
		"settings":       {code: "plain", keys: `"settings":["` + strings.ReplaceAll(bannedIdentity, "=", `\u003d`) + `"],`, listed: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := openBans(t)
				ada, ruby := w.as("ada"), w.as("ruby")
				banned, other := w.withDigests("ruby", bannedLogin), w.withDigests("ruby", "nora:other")
				const node = admit.RulesRoot + "/red:ban"
				if rule.code == "" {
					ada.must(banningRule("red:ban", rule.keys))
				} else {
					ada.installScript("red:", "ban", rule.code, bannedPath)
					ada.must(set(node, "{"+rule.keys+string(ada.must(get(node)).Result.Data[1:])))
				}
				w.do(access.Request{Do: access.ChangeAccount, Name: "olga", Roles: []string{"admin"}})
				w.do(access.Request{Do: access.RemoveAccount, Name: "ada"})
				write := set(bannedPath, "1")
				banned.gets(sdk.CodeBadArguments, write)
				other.must(write)
				status := w.node.Rules()[0]
				if status.Failing || strings.Contains(status.Weak, "hash") {
					t.Errorf("the administrator's rule has trouble: %s", cmp.Or(status.LastFault, status.Weak))
				}

				ruby.must(set(node, string(ruby.must(get(node)).Result.Data)))
				ruby.must(write)
				weak := w.node.Rules()[0].Weak
				if rule.listed && !strings.Contains(weak, "compares the hash") {
					t.Errorf("the team's rule has the weakness %q", weak)
				}
				right, wrong := banned.gets(sdk.CodeBadArguments, write), other.gets(sdk.CodeBadArguments, write)
				if right != wrong || !strings.HasPrefix(right, hashFailure) || !w.node.Rules()[0].Failing {
					t.Errorf("the team's rule must fail alike for both, and says %q and %q", right, wrong)
				}
			})
		})
	}
}

func TestAModuleComparesTheHashOfAnACLEntry(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openBans(t)
		ruby := w.as("ruby")
		grant := func(path, login string) sdk.Op {
			return sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: digestACL(login)}
		}
		w.as("ada").installScript("", "ban", bannedIdentity, "/apps/red/b")
		ruby.gets(sdk.CodeBadArguments, grant("/apps/red/b", bannedLogin))
		ruby.must(grant("/apps/red/b", "nora:other"))

		ruby.installScript("red:", "ban", bannedIdentity, "/apps/red/c")
		ruby.gets(sdk.CodeBadArguments, grant("/apps/red/c", bannedLogin))
		ruby.gets(sdk.CodeBadArguments, grant("/apps/red/c", "nora:other"))
		ruby.must(grant("/apps/red/c", "joe:other"))

		// A guess in the written data reveals no hash of an ACL.
		w.as("ada").installScript("", "plain", "plain", "/apps/red/d")
		for _, login := range []string{bannedLogin, "nora:other"} {
			write := grant("/apps/red/d", login)
			write.Data = []byte(bannedIdentity)
			reason := ruby.gets(sdk.CodeBadArguments, write)
			if !strings.HasPrefix(reason, hashFailure) {
				t.Errorf("an ACL with %s gets %q", login, reason)
			}
		}
	})
}

func TestARuleLearnsNoHashThatItLacks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openBans(t)
		ada := w.as("ada")
		ada.must(banningRule("tell", `"checks":[{"cel":"!('`+bannedIdentity+`' in caller)","message":"{{ caller }}"}]`))
		told := w.withDigests("ruby", bannedLogin, "nora:other", "joe:other").gets(sdk.CodeBadArguments, set(bannedPath, "1"))
		if !strings.Contains(told, bannedIdentity) || strings.Count(told, ":hidden-") != 2 {
			t.Errorf("the rule gets %s", told)
		}

		// A rule that could compare the beginning of a hash would learn it letter by letter.
		ada.must(celRule("begins", "/apps/red/b", "!caller.exists(c, c.startsWith('"+bannedIdentity[:16]+"'))"))
		for _, login := range []string{bannedLogin, "nora:other"} {
			reason := w.withDigests("ruby", login).gets(sdk.CodeBadArguments, create("/apps/red/b", "1"))
			if !strings.HasPrefix(reason, hashFailure) {
				t.Errorf("%s gets %q", login, reason)
			}
		}
	})
}

func TestARuleWorksWhileNoHiddenHashDecides(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openBans(t)
		w.as("ruby").must(banningRule("red:either", `"checks":[{"cel":"'`+bannedIdentity+`' in caller || 'sasl:ruby' in caller"},
			{"cel":"false","warn":true,"message":"{{ caller }}"}]`))
		data := bannedIdentity
		for session := range 40 { // as a module leaves them that lists all writers
			data += fmt.Sprintf(" digest:nora:hidden-%x-1", session)
		}
		warnings := w.withDigests("ruby", bannedLogin).must(set(bannedPath, data)).Result.Warnings
		if len(warnings) != 1 || !strings.Contains(warnings[0].Reason, "digest:nora:hidden-") {
			t.Errorf("the write has the warnings %v", warnings)
		}
	})
}

func TestARuleFailsOnAPlaceholderThatItHasStored(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openBans(t)
		w.root.must(set(bannedPath, "digest:nora:hidden-abc-1"))
		w.as("ada").must(celRule("four-eyes", bannedPath, "!(oldText in caller)"))
		w.withDigests("ruby", bannedLogin).gets(sdk.CodeBadArguments, set(bannedPath, "approved"))
		w.withDigests("ruby", "joe:other").must(set(bannedPath, "approved"))
	})
}
