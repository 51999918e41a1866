package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const keyInSpace, keyOutside = "/etcd/db/leader", "/etcd/outside"

// openPrivateKeys has the keys of a private root as every release stores them. Ruby owns the space of keyInSpace.
func openPrivateKeys(t *testing.T) *teams {
	w := openTeams(t)
	w.root.must(sdk.Op{Kind: sdk.OpCreate, Path: "/etcd", ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: tree.KeyClients}}})
	w.root.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/etcd"})
	w.root.must(onKeys(putKey("/db/leader", "first"), putKey("/outside", "first")))
	if reply := w.do(access.Request{Do: access.AddSpace, Name: "db", Path: "/etcd/db"}); strings.Contains(fmt.Sprint(reply), "is not open") {
		t.Errorf("the new space gets a warning: %v", reply)
	}
	w.do(access.Request{Do: access.ChangeAccount, Name: "ruby", Roles: []string{"db.owner"}})
	return w
}

func overwriteKey(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data), Version: sdk.AnyVersion}
}

func TestRolesOpenPrivateKeysAtLevel6AndOnlyInSpaces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openPrivateKeys(t)
		ruby, atEtcd := w.as("ruby"), openClient(t, w.node, sdk.Login{Identities: append(w.login("ruby"), tree.KeyClients)})
		expect := func(path string, want sdk.Code, reason string) {
			t.Helper()
			atEtcd.gets(sdk.OK, overwriteKey(path, "next"))
			ruby.gets(want, overwriteKey(path, "next"))
			ruby.gets(want, get(path))
			said := w.do(access.Request{Do: access.Can, Name: "ruby", Operation: "write", Path: path}).Decision
			if said.Allowed != (want == sdk.OK) || !strings.Contains(said.Because, reason) {
				t.Errorf("can says %+v of %s, want %v and %q", *said, path, want, reason)
			}
			for _, stranger := range []string{"", "bill", "olga"} {
				w.as(stranger).gets(sdk.CodeNoAuth, get(path))
			}
		}
		w.node.store.Update(func(m *fsm.Machine) { // as beside a member of 0.5.0
			m.Level = 5
			accounts.SetLevel(m.Accounts, m.Level)
		})
		expect(keyInSpace, sdk.CodeNoAuth, "grove member upgrade")
		w.node.store.Update(func(m *fsm.Machine) {
			err := m.Apply(&batch.Entry{Time: m.Time, Term: m.Term}, []txn.Txn{{Kind: txn.Raise, Level: 6}})
			if err != nil {
				t.Error(err)
			}
		})
		expect(keyInSpace, sdk.OK, "leaves that to the roles")
		expect(keyOutside, sdk.CodeNoAuth, "gets into etcd's port")
		ruby.gets(sdk.OK, onKeys(putKey("/db/new/key", "first")))
		watcher := w.as("ruby")
		watcher.must(sdk.Op{Kind: sdk.OpGetData, Path: keyInSpace, Watch: true})
		w.do(access.Request{Do: access.RemoveSpace, Name: "db", Force: true})
		watcher.isRevokedWithin(time.Second)
		expect(keyInSpace, sdk.CodeNoAuth, "gets into etcd's port")
		expect("/etcd/db/new/key", sdk.CodeNoAuth, "gets into etcd's port")
	})
}

func TestOnlyRolesSeeTheChangesOfPrivateKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openPrivateKeys(t)
		w.root.keepHistory("/etcd", 100)
		for account, want := range map[string]int{"ruby": 1, "bill": 0} {
			c := w.as(account)
			c.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
			feed, err := w.node.FollowAs(within(t), w.login(account), sdk.Following{From: w.node.store.Zxid()})
			if err != nil {
				t.Fatal(err)
			}
			w.root.must(multiOf(overwriteKey(keyInSpace, account), overwriteKey(keyOutside, account), create("/"+account, "public")))
			changes := make([]sdk.Transaction, 8)
			count, _ := feed.Next(within(t), changes)
			for path, want := range map[string]int{keyInSpace: want, keyOutside: 0} {
				kept := c.ask(sdk.Op{Kind: sdk.OpGetChildren, Path: history.EntriesPath(path)}).Code
				events, fed := strings.Count(fmt.Sprint(c.events), path), strings.Count(fmt.Sprint(changes[:count]), path)
				if events != want || fed != want || kept != []sdk.Code{sdk.CodeNoAuth, sdk.OK}[want] {
					t.Errorf("%s gets %d events and %d changes of %s, want %d; its history: %v", account, events, fed, path, want, kept)
				}
			}
		}
	})
}

func TestOnlyTheRuleOfARoleReadsPrivateKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openPrivateKeys(t)
		ruby := w.as("ruby")
		ruby.must(celRule("db:grows", keyInSpace, "size(newText) > size(oldText)"))
		ruby.gets(sdk.OK, overwriteKey(keyInSpace, "second"))
		reason := w.root.gets(sdk.CodeBadArguments, overwriteKey(keyInSpace, "x"))
		if list := w.node.DenialsFor(w.login("ruby")); len(list) != 1 || list[0].Reason != reason {
			t.Errorf("the owner sees the denials %+v, want the reason %q", list, reason)
		}
		w.as("olga").must(celRule("peeks", keyInSpace, `oldText != "guess"`))
		reason = ruby.gets(sdk.CodeBadArguments, overwriteKey(keyInSpace, "the third"))
		if !strings.Contains(reason, "its author may not read") {
			t.Errorf("the rule of an operator without a role says %q", reason)
		}
	})
}

func TestListedCertificateHasOnlyItsKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", ListedFor: func(name string, loggedIn bool) string {
			return map[bool]string{true: "/etcd"}[name == "kube" && !loggedIn]
		}})
		withTeam(t, n)
		super := openClient(t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
		for _, path := range []string{"/etcd", keyOutside, "/etcd2"} {
			super.must(sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: tree.KeyClients}}})
		}
		login, mark := loginBy("x509", "CN=kube,O=shop"), ListedClient("/etcd", "kube")
		kube := openClient(t, n, login)
		kube.must(overwriteKey(keyOutside, "next"))
		kube.gets(sdk.CodeNoAuth, get("/etcd2"))
		mustAccess(t, n, access.Request{Do: access.AddSpace, Name: "db", Path: "/etcd/db"})
		kube.gets(sdk.CodeNoAuth, get("/etcd/db"))
		kube.gets(sdk.CodeNoAuth, overwriteKey("/etcd", "next"))
		kube.gets(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpSetACL, Path: keyOutside, ACL: sdk.OpenACL(), Version: sdk.AnyVersion})
		shown := slices.Concat(kube.ask(sdk.Op{Kind: sdk.OpWhoAmI}).Result.Who, n.Identities(login.Identities))
		if slices.Contains(shown, mark) {
			t.Errorf("programs see the identities %v", shown)
		}
		for _, subject := range []string{"CN=eve", "O=kube", `O=a\,CN=kube`, "CN=eve,CN=kube", "CN=kube+CN=eve", "2.5.4.3=#00,CN=kube"} {
			openClient(t, n, loginBy("x509", subject)).gets(sdk.CodeNoAuth, get(keyOutside))
		}
		openClient(t, n, loginBy(mark.Scheme, mark.ID)).gets(sdk.CodeNoAuth, get(keyOutside))

		token, hash := access.NewToken() // of a user for whom kube is a gateway
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "gina"})
		mustAccess(t, n, access.Request{Do: access.AddToken, Name: "gina", TokenHash: hash})
		gina, err := sdk.LogIn(within(t), n, sdk.Credentials{Secret: token})
		if err != nil {
			t.Fatal(err)
		}
		openClient(t, n, sdk.Login{Identities: slices.Concat(login.Identities, gina)}).gets(sdk.CodeNoAuth, get(keyOutside))

		feed, err := n.FollowAs(within(t), login.Identities, sdk.Following{From: n.store.Zxid()})
		if err != nil {
			t.Fatal(err)
		}
		kube.must(overwriteKey(keyOutside, "last"))
		changes := make([]sdk.Transaction, 8)
		count, _ := feed.Next(within(t), changes)
		seen := fmt.Sprint(changes[:count])
		n.Revoke([]sdk.Identity{mark})
		kube.isRevokedWithin(time.Second)
		_, err = feed.Next(within(t), changes)
		if !strings.Contains(seen, keyOutside) || !errors.Is(err, sdk.ErrRevoked) {
			t.Errorf("the feed has %s, and ends with %v", seen, err)
		}

		n.store.Update(func(m *fsm.Machine) { accounts.SetLevel(m.Accounts, 5) })
		openClient(t, n, login).gets(sdk.CodeNoAuth, get(keyOutside))
	})
}
