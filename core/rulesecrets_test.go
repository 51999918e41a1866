package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/digest"
)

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
