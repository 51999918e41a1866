package core

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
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
