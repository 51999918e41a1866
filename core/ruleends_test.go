package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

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
