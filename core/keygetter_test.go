package core

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// openShop has the keys of a space that Ruby owns, public keys around them, and a key that an ACL hides from everybody.
func openShop(t *testing.T) *teams {
	w := openTeams(t)
	w.root.must(create("/etcd", ""))
	w.root.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/etcd"})
	w.root.must(onKeys(putKey("/a", "1"), putKey("/shop/price", "2"), putKey("/shop-1", "3"), putKey("/z/acl", "4")))
	w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/etcd/z/acl", Version: -1, ACL: []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}})
	w.do(access.Request{Do: access.AddSpace, Name: "shop", Path: "/etcd/shop"})
	w.do(access.Request{Do: access.ChangeAccount, Name: "ruby", Roles: []string{"shop.owner"}})
	return w
}

// readsKeys checks the result of GetKeys against a text or an error, and returns the revision.
func (w *teams) readsKeys(who []sdk.Identity, request sdk.KeyRequest, want any) int64 {
	w.t.Helper()
	got, err := w.node.GetKeys(w.t.Context(), who, etcd, request)
	var words []string
	for _, key := range got.Keys {
		words = append(words, fmt.Sprintf("%s=%s", key.Key, key.Data))
	}
	if got.More {
		words = append(words, "more")
	}
	if got.Count != 0 {
		words = append(words, fmt.Sprint(got.Count))
	}
	if wantErr, _ := want.(error); !errors.Is(err, wantErr) || err == nil && strings.Join(words, " ") != want {
		w.t.Errorf("%+v: got %.200s and the error %v, want %v", request, strings.Join(words, " "), err, want)
	}
	return got.Revision
}

// putManyKeys writes more keys than a read visits while it holds the state.
func (w *teams) putManyKeys(prefix string) {
	var puts []sdk.KeyStep
	for i := range smallRead + 1 {
		puts = append(puts, putKey(fmt.Sprint(prefix, i), ""))
	}
	w.root.must(onKeys(puts...))
}

func TestTransactionReadsOnlyTheKeysOfItsSession(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openShop(t)
		ruby, bill, public := w.as("ruby"), w.as("bill"), putKey("/a", "1")
		writer := openClient(t, w.node, sdk.Login{Identities: w.login("ruby", access.Grant{Path: "/etcd", Perms: access.Perms(sdk.PermWrite)})})
		price := oneKey("/shop/price")
		for _, level := range []feature.Level{6, 7} {
			w.node.store.Update(func(m *fsm.Machine) { m.Level = level })
			for _, op := range []sdk.Op{
				onKeys(getKeys(price)),
				onKeys(public, getKeys(oneKey("/shop/missing"))),
				onKeys(getKeys(sdk.KeySpan{Start: "/a", End: "/t"})),
				onKeys(sdk.KeyStep{Span: sdk.KeyPrefix(""), Query: sdk.KeyQuery{CountOnly: true}}),
				onKeys(sdk.KeyStep{Kind: sdk.KeyPut, Span: price, Previous: true}),
				onKeys(sdk.KeyStep{Kind: sdk.KeyNested, Txn: onKeys(getKeys(price)).Keys}),
				onKeys(deleteKeys(sdk.KeyPrefix("/shop/missing"))),
				ifModified(price.Start, 1, public, public),
				ifModified("/a", 1, public, getKeys(price)),
			} {
				ruby.gets(sdk.OK, op)
				writer.gets(sdk.CodeNoAuth, op)
				if reason := bill.gets(sdk.CodeNoAuth, op); !strings.Contains(reason, "roles do not let") {
					t.Errorf("the reason is %q", reason)
				}
			}
			created := ifModified(price.Start, 1, public, public)
			created.Keys.If[0].Field = sdk.KeyCreated
			openClient(t, w.node, sdk.Login{}).gets(sdk.CodeNoAuth, created)
			writer.gets(sdk.OK, onKeys(putKey(price.Start, "2")))
			bill.gets(sdk.OK, onKeys(getKeys(sdk.KeyPrefix("/shop-"))))
			bill.gets(sdk.CodeNoAuth, onKeys(sdk.KeyStep{Kind: sdk.KeyPut, Span: oneKey("/shop/missing"), KeepData: true}))
			bill.gets(sdk.CodeNoAuth, onKeys(getKeys(oneKey("/z/acl"))))
			bill.gets(sdk.CodeNoAuth, onKeys(getKeys(sdk.KeyPrefix("/z/"))))
		}
		for account, want := range map[string]error{"ruby": nil, "bill": sdk.CodeNoAuth} {
			if err := w.node.CheckKeys(t.Context(), etcd, w.login(account), []sdk.KeyRead{{Span: price}}); !errors.Is(err, want) {
				t.Errorf("CheckKeys gives %s the error %v, want %v", account, err, want)
			}
		}
	})
}

// A member of 0.6.0 proposes a transaction without a check, and applies it.
func TestApplyChecksKeyReadsFromLevel7(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openShop(t)
		bill := w.login("bill")
		for level, want := range map[feature.Level]string{6: "/6=new", 7: ""} {
			session, err := w.node.Open(within(t), sdk.Login{})
			if err != nil {
				t.Fatal(err)
			}
			id, key := session.Info().ID, fmt.Sprint("/", level)
			_ = session.Close() // the session outlives its connection
			w.node.store.Update(func(m *fsm.Machine) {
				m.Level = level
				registration := m.Sessions.Get(id)
				err = m.Apply(&batch.Entry{Time: m.Time, Term: m.Term}, []txn.Txn{{
					Kind: txn.Write, Session: id, Seq: registration.NextSeq, Rules: m.Rules, Identities: bill,
					Op: onKeys(getKeys(oneKey("/shop/price")), putKey(key, "new")),
				}})
			})
			if err != nil {
				t.Fatal(err)
			}
			w.readsKeys(bill, sdk.KeyRequest{Span: oneKey(key)}, want)
		}
	})
}

func TestGetKeysOmitsHiddenKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openShop(t)
		ruby, bill, all := w.login("ruby"), w.login("bill"), sdk.KeyPrefix("")
		w.root.must(overwriteKey("/etcd", fmt.Sprintf(`{"czxid":%d}`, w.root.ask(get("/etcd")).Result.Stat.Czxid)))
		w.readsKeys(w.login("ada"), sdk.KeyRequest{Span: all}, "/a=1 /shop-1=3 /shop/price=2 /z/acl=4")
		earlier := sdk.KeyQuery{Revision: w.readsKeys(ruby, sdk.KeyRequest{Span: all}, "/a=1 /shop-1=3 /shop/price=2")}
		w.root.must(onKeys(deleteKeys(oneKey("/shop/price")), putKey("/a", "5")))
		for range 2 { // the second round reads an image
			w.readsKeys(bill, sdk.KeyRequest{Span: all, Query: sdk.KeyQuery{Limit: 2}, MaxBytes: 1000}, "/a=5 /shop-1=3")
			w.readsKeys(bill, sdk.KeyRequest{Span: all, Query: sdk.KeyQuery{Limit: 1}}, "/a=5 more")
			w.readsKeys(bill, sdk.KeyRequest{Span: all, Query: sdk.KeyQuery{CountOnly: true}}, "2")
			w.readsKeys(bill, sdk.KeyRequest{Span: all, Query: earlier}, "/a=1 /shop-1=3")
			w.readsKeys(ruby, sdk.KeyRequest{Span: all, Query: earlier}, "/a=1 /shop-1=3 /shop/price=2")
			w.putManyKeys("/shop/many/")
		}
		for _, span := range []sdk.KeySpan{oneKey("/shop/missing"), sdk.KeyPrefix("/shop/"), oneKey("/z/acl"), sdk.KeyPrefix("/z/acl/")} {
			w.readsKeys(bill, sdk.KeyRequest{Span: span}, sdk.CodeNoAuth)
		}
		w.root.must(onKeys(deleteKeys(oneKey("/z/acl"))))
		w.readsKeys(bill, sdk.KeyRequest{Span: all, Query: earlier}, "/a=1 /shop-1=3")
		w.do(access.Request{Do: access.RemoveSpace, Name: "shop", Force: true})
		_, err := w.node.GetKeys(t.Context(), bill, etcd, sdk.KeyRequest{Span: all, Query: earlier})
		if _, ok := errors.AsType[*sdk.KeysCompactedError](err); !ok {
			t.Errorf("the earlier keys of a removed space: %v", err)
		}
	})
}

func TestGetKeysBoundsItsResult(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openShop(t)
		w.putManyKeys("/many/")
		w.root.must(onKeys(putKey("/a", strings.Repeat("x", 1000))))
		w.readsKeys(nil, sdk.KeyRequest{Span: oneKey("/a"), MaxBytes: 1000}, sdk.CodeTooLarge)
		w.readsKeys(nil, sdk.KeyRequest{Span: oneKey("/a"), MaxBytes: 1000, Query: sdk.KeyQuery{NoData: true}}, "/a=")
		w.readsKeys(nil, sdk.KeyRequest{Span: sdk.KeyPrefix("/many/"), MaxBytes: 100_000}, sdk.CodeTooLarge)
		w.readsKeys(nil, sdk.KeyRequest{Span: oneKey("/a"), MaxBytes: -1}, sdk.CodeBadArguments)
	})
}

func TestGetKeysWaitsForAReadableChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openShop(t)
		bill, request := w.login("bill"), sdk.KeyRequest{Span: sdk.KeySpan{Start: "/s", End: "/zz"}, Wait: 2 * time.Second}
		// waits acts one second after a read has begun, and checks how many seconds the read takes.
		waits := func(seconds time.Duration, want any, act func()) {
			t.Helper()
			took, begin := make(chan time.Duration, 1), time.Now()
			go func() {
				request.After = w.readsKeys(bill, request, want)
				took <- time.Since(begin).Round(time.Second)
			}()
			time.Sleep(time.Second)
			w.root.must(get("/")) // keeps the session alive
			act()
			if got := <-took; got != seconds*time.Second {
				t.Errorf("the read of %v has taken %v, want %d s", want, got, seconds)
			}
		}
		write := func(steps ...sdk.KeyStep) func() { return func() { w.root.must(onKeys(steps...)) } }
		waits(0, "/shop-1=3", write())
		waits(2, "/shop-1=3", write(putKey("/a", "outside"), putKey("/shop/price", "9"), putKey("/z/acl", "hidden")))
		waits(1, "/shop-1=3 /t/u/v=1", write(putKey("/t/u/v", "1")))
		waits(1, "/shop-1=3", write(deleteKeys(oneKey("/t/u/v"))))
		write(deleteKeys(oneKey("/shop-1")))() // between two reads
		waits(0, "", write())

		flood := func() { w.putManyKeys("/b/" + strings.Repeat("x", 480)) } // the member forgets the earlier changes
		waits(2, "", flood)
		write(putKey("/t", "1"))()
		flood()
		waits(0, "/t=1", write())
		waits(1, "", write(deleteKeys(sdk.KeyPrefix("/b/")), deleteKeys(oneKey("/t"))))

		waits(2, "", func() { w.do(access.Request{Do: access.AddAccount, Name: "zoe"}) })
		waits(1, "/shop/price=9", func() { w.do(access.Request{Do: access.ChangeAccount, Name: "bill", Roles: []string{"shop.owner"}}) })
		revision := request.After
		waits(1, sdk.ErrRevoked, func() { w.do(access.Request{Do: access.RemoveAccount, Name: "bill", Force: true}) })
		bill, request.After = nil, revision
		waits(1, sdk.OutageStopping, func() { w.node.leadership.outage.Set(sdk.OutageStopping) })
	})
}
