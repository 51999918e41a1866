package core

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/digest"
)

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
