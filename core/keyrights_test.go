package core

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// reload replaces the state with its snapshot at a feature level. With forgets, the snapshot has no change log.
func (w *teams) reload(level feature.Level, forgets bool) {
	w.node.store.Update(func(m *fsm.Machine) {
		m.Level = level
		if forgets {
			m.Feed.Forget(m.Zxid)
		}
		image, err := m.Capture()
		if err != nil {
			w.t.Fatal(err)
		}
		var saved bytes.Buffer
		_, saveErr := image.Encode(&saved, fsm.NoLock{})
		image.Release()
		loaded, err := fsm.ReadSnapshot(&saved, feed.Default(), nil)
		if err = errors.Join(saveErr, err); err != nil {
			w.t.Fatal(err)
		}
		m.Replace(loaded)
	})
}

func outcomeOf(err error) string {
	if _, compacted := errors.AsType[*sdk.KeysCompactedError](err); compacted {
		return "compacted"
	}
	return map[error]string{nil: "shown", sdk.CodeNoAuth: "refused"}[err]
}

func TestTheACLOfADeletedKeyOutlastsASnapshot(t *testing.T) {
	for _, c := range []struct {
		level                feature.Level
		forgets              bool
		secret, deletedByAll string // what a stranger gets of a deleted private key, and of a deleted open key
	}{
		{feature.Newest, true, "refused", "shown"}, {8, false, "compacted", "shown"}, {8, true, "compacted", "compacted"},
	} {
		t.Run(fmt.Sprint(c.level, c.forgets), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := openShop(t)
				bill := w.login("bill")
				w.root.must(overwriteKey("/etcd", fmt.Sprintf(`{"czxid":%d}`, w.root.ask(get("/etcd")).Result.Stat.Czxid)))
				w.root.must(onKeys(putKey("/kept/k", "1")))
				then := w.readsKeys(bill, sdk.KeyRequest{Span: oneKey("/a")}, "/a=1")
				w.root.must(onKeys(deleteKeys(oneKey("/z/acl")), deleteKeys(oneKey("/a")), putKey("/kept/k", "2")))
				w.root.must(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/z", Version: sdk.AnyVersion})
				w.root.must(onKeys(putKey("/z/acl", "open")))
				w.reload(c.level, c.forgets)

				for read, want := range map[sdk.KeyRead]string{
					{Span: oneKey("/z/acl"), Revision: then}:                      c.secret,
					{Span: sdk.KeyPrefix("/z/"), Revision: then}:                  c.secret,
					{Span: sdk.KeyPrefix("/z/"), Revision: then, CountOnly: true}: c.deletedByAll,
					{Span: oneKey("/z/acl"), Revision: then + 1}:                  "shown",
					{Span: oneKey("/a"), Revision: then}:                          c.deletedByAll,
					{Span: oneKey("/kept/k"), Revision: then}:                     "shown",
					{Span: sdk.KeyPrefix("/kept/"), Revision: then}:               "shown",
				} {
					if err := w.node.CheckKeys(t.Context(), etcd, bill, []sdk.KeyRead{read}); outcomeOf(err) != want {
						t.Errorf("%+v: %v, want %s", read, err, want)
					}
				}
				request := sdk.KeyRequest{Span: sdk.KeyPrefix("/z/"), Query: sdk.KeyQuery{Revision: then}, Stale: true}
				got, err := w.node.GetKeys(t.Context(), bill, etcd, request)
				if len(got.Keys) > 0 || (outcomeOf(err) == "compacted") != (c.secret == "compacted") {
					t.Errorf("GetKeys: %v, %v", got.Keys, err)
				}
				w.readsKeys([]sdk.Identity{sdk.Super}, request, "/z/acl=4")
			})
		})
	}
}

func TestOpenKeysKeepTheirRevisionsDuringAnUpgrade(t *testing.T) {
	for hasPrivateKey, want := range map[bool]string{false: "shown", true: "compacted"} {
		simulate(t, func(t *testing.T) {
			w := &teams{t: t, node: openNode(t, Config{ID: "n1"})}
			awaitLevel(t, w.node)
			w.root = openClient(t, w.node, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
			w.root.must(create("/etcd", ""))
			w.root.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/etcd"})
			w.root.must(overwriteKey("/etcd", fmt.Sprintf(`{"czxid":%d}`, w.root.ask(get("/etcd")).Result.Stat.Czxid)))
			w.root.must(onKeys(putKey("/a", "1"), putKey("/b", "2")))
			then := w.readsKeys(nil, sdk.KeyRequest{Span: oneKey("/a")}, "/a=1")
			w.root.must(onKeys(deleteKeys(oneKey("/a"))))
			if hasPrivateKey {
				w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/etcd/b", Version: sdk.AnyVersion, ACL: []sdk.ACL{{Identity: sdk.Anyone}}})
			}
			w.reload(8, true)
			if err := w.node.CheckKeys(t.Context(), etcd, nil, []sdk.KeyRead{{Span: oneKey("/a"), Revision: then}}); outcomeOf(err) != want {
				t.Errorf("with a private key %t: %v, want %s", hasPrivateKey, err, want)
			}
		})
	}
}

func TestCertificatesKeepTheirRevisionsDuringAnUpgrade(t *testing.T) {
	for _, forgets := range []bool{false, true} {
		simulate(t, func(t *testing.T) {
			w := openTeams(t)
			certificate := []sdk.Identity{tree.KeyClients, {Scheme: "x509", ID: "CN=kube-apiserver"}}
			setACL := func(path string, reader sdk.Identity) {
				w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, Version: -1, ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: reader}}})
			}
			w.root.must(create("/etcd", ""))
			w.root.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/etcd"})
			w.root.must(overwriteKey("/etcd", fmt.Sprintf(`{"czxid":%d}`, w.root.ask(get("/etcd")).Result.Stat.Czxid)))
			w.root.must(onKeys(putKey("/pods/b", "2")))
			setACL("/etcd", tree.KeyClients)
			private := create("/etcd/pods/a", "1")
			private.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: tree.KeyClients}}
			w.root.must(private)
			then := w.readsKeys([]sdk.Identity{sdk.Super}, sdk.KeyRequest{Span: oneKey("/pods/a")}, "/pods/a=1")
			w.root.must(onKeys(deleteKeys(oneKey("/pods/a"))))
			w.reload(8, forgets)
			expect := func(when string, who []sdk.Identity, want string) {
				for _, span := range []sdk.KeySpan{oneKey("/pods/a"), sdk.KeyPrefix("/pods/")} {
					if err := w.node.CheckKeys(t.Context(), etcd, who, []sdk.KeyRead{{Span: span, Revision: then}}); outcomeOf(err) != want {
						t.Errorf("%s, %+v: %v, want %s", when, span, err, want)
					}
				}
			}

			expect("during the upgrade", certificate, "shown")
			expect("an anonymous client", []sdk.Identity{tree.KeyClients, sdk.Anyone}, "compacted")
			expect("an account", append(w.login("bill"), tree.KeyClients), "compacted")
			setACL("/etcd", sdk.Anyone)
			expect("under an open root", certificate, "compacted")
			setACL("/etcd", tree.KeyClients)
			w.reload(feature.Newest, false)
			expect("after the upgrade", certificate, "compacted")
		})
	}
}
