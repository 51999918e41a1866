package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/budget"
)

const etcd sdk.KeyRoot = "/etcd"

func putKey(key, data string) sdk.KeyStep {
	return sdk.KeyStep{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: key}, Data: []byte(data)}
}

func getKeys(span sdk.KeySpan) sdk.KeyStep    { return sdk.KeyStep{Span: span} }
func deleteKeys(span sdk.KeySpan) sdk.KeyStep { return sdk.KeyStep{Kind: sdk.KeyDelete, Span: span} }
func oneKey(key string) sdk.KeySpan           { return sdk.KeySpan{Start: key} }

func onKeys(steps ...sdk.KeyStep) sdk.Op {
	return sdk.Op{Kind: sdk.OpKeys, Path: string(etcd), Keys: &sdk.KeyTxn{Then: steps}}
}

// ifModified returns a transaction that takes one of two steps, by the revision of a key.
func ifModified(key string, revision int64, then, otherwise sdk.KeyStep) sdk.Op {
	op := onKeys(then)
	op.Keys.If, op.Keys.Else = []sdk.KeyComparison{{Span: oneKey(key), Field: sdk.KeyModified, Number: revision}}, []sdk.KeyStep{otherwise}
	return op
}

// openKeys returns a client that has made the counted subtree.
func openKeys(t *testing.T, n *Node) *client {
	awaitLevel(t, n)
	c := openClient(t, n, sdk.Login{})
	c.must(create(string(etcd), ""))
	c.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: string(etcd)})
	return c
}

// The reply to a delete must fit beside the history of that delete, and beside what a snapshot keeps.
func TestPreviousValuesNeedRoomBesideHistoryAndSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: func(int64) MemoryBudget {
			return MemoryBudget{Limit: 1 << 30, Capacity: 1 << 20, Steady: 1 << 20}
		}})
		c, value := openKeys(t, n), strings.Repeat("v", 100<<10)
		fill := func() {
			for i := range 8 {
				c.must(onKeys(putKey(fmt.Sprint("/", i), value)))
			}
		}
		fits := func(when string, want bool) {
			t.Helper()
			time.Sleep(2 * roomTick)
			err := budget.Do(t.Context(), anyReply{}, func(ctx context.Context) error {
				_, err := n.ReadKeys(ctx, etcd, 0, &sdk.KeyTxn{Then: []sdk.KeyStep{{Kind: sdk.KeyDelete, Span: everyKey, Previous: true}}})
				return err
			})
			if (err == nil) != want || !want && !errors.Is(err, sdk.ErrOverwhelmed) {
				t.Errorf("%s: %v", when, err)
			}
		}
		fill()
		snapshot, _ := n.store.Capture()
		fill()
		fits("during a snapshot", true)
		openClient(t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}}).keepHistory("/other", 100)
		fits("with a history, during a snapshot", false)
		snapshot.Release()
		fits("with a history", true)
	})
}

// The result has the names of its keys, and the reply has them again.
func TestLongNamesCountTwiceInAReply(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: func(int64) MemoryBudget {
			return MemoryBudget{Limit: 1 << 30, Capacity: 1 << 20, Steady: 1 << 20}
		}})
		openKeys(t, n).must(onKeys(putKey("/"+strings.Repeat("k", 16<<10), "v")))
		for ranges, want := range map[int]error{60: nil, 100: sdk.ErrOverwhelmed} {
			err := budget.Do(t.Context(), anyReply{}, func(ctx context.Context) error {
				_, err := n.ReadKeys(ctx, etcd, 0, &sdk.KeyTxn{Then: slices.Repeat([]sdk.KeyStep{getKeys(everyKey)}, ranges)})
				return err
			})
			if !errors.Is(err, want) {
				t.Errorf("%d ranges: %v", ranges, err)
			}
		}
	})
}

// anyReply is a frontend with unlimited memory.
type anyReply struct{}

func (anyReply) TryReserve(int) bool                { return true }
func (anyReply) Reserve(context.Context, int) error { return nil }
func (anyReply) MaxReply() int                      { return 1 << 30 }

// Each write moves one key, so a read that mixed two revisions would have another number of them.
func TestALargeReadOfKeysHasOneRevision(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, name := openKeys(t, n), func(i int) string { return fmt.Sprintf("/k/%05d", i) }
		var puts []sdk.KeyStep
		const count = 3 * smallRead
		for i := range count {
			puts = append(puts, putKey(name(i), "v"))
		}
		c.must(onKeys(puts...))
		var writer sync.WaitGroup
		writer.Go(func() {
			for i := range 50 {
				c.must(onKeys(deleteKeys(oneKey(name(i))), putKey(name(count+i), "v")))
			}
		})
		for range 10 {
			r, err := n.ReadKeys(t.Context(), etcd, 0, onKeys(getKeys(sdk.KeyPrefix("/k/"))).Keys)
			if err != nil {
				t.Fatal(err)
			}
			if got, first := r.Steps[0].Keys, int(r.Revision-2); len(got) != count || got[0].Key != name(first) || got[count-1].Key != name(first+count-1) {
				t.Errorf("revision %d has %d keys from %s on", r.Revision, len(got), got[0].Key)
			}
		}
		writer.Wait()
		trial, err := n.ReadKeys(t.Context(), etcd, 0, onKeys(deleteKeys(sdk.KeyPrefix(""))).Keys)
		if s, _ := n.KeyStatus(t.Context(), etcd); err != nil || trial.Revision != 53 || s.Revision != 52 || s.Keys != count || !s.Evaluates {
			t.Errorf("after the trial of a delete, which gives %+v, %v, the status is %+v", trial, err, s)
		}
		if _, err := n.ReadKeys(t.Context(), etcd, 53, new(sdk.KeyTxn)); !errors.Is(err, sdk.CodeFuture) {
			t.Errorf("a read of the next revision: %v", err)
		}
		if _, err := n.ReadKeys(t.Context(), etcd+"/k", 0, new(sdk.KeyTxn)); !errors.Is(err, sdk.CodeNoNode) {
			t.Errorf("a read below the root: %v", err)
		}
	})
}

// The clients add one to a number, under a rule that it must grow. A client that has lost a race offers a number that the
// rule would refuse, but its comparison fails. So nothing is refused, and no request is judged twice.
func TestGuardedPutsOnOneKeyAreJudgedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, judge(growing))
		first := openKeys(t, c.nodes[0])
		first.must(onKeys(putKey("/n", "0")))
		first.enforce("/etcd/n", "old")
		c.agree()
		var writers sync.WaitGroup
		var sent atomic.Int64
		for i := range 12 {
			writer := openClient(t, c.nodes[i%3], sdk.Login{})
			writers.Go(func() {
				key := sdk.Key{Data: []byte("0")}
				for added := 0; added < 5; sent.Add(1) {
					m := writer.ask(ifModified("/n", key.Modified, putKey("/n", fmt.Sprint(atoi(key.Data)+1)), getKeys(oneKey("/n"))))
					if m.Code != sdk.OK {
						t.Errorf("session %d: %v, %v", i, m.Code, m.Result.Refusal)
						return
					} else if m.Result.Keys.Held {
						added++
					} else {
						key = m.Result.Keys.Steps[0].Keys[0]
					}
				}
			})
		}
		writers.Wait()
		c.agree()
		var calls, denials int64
		for _, n := range c.nodes {
			calls, denials = calls+n.Rules()[0].Calls, denials+int64(len(n.Denials()))
		}
		if got := string(first.must(get("/etcd/n")).Result.Data); got != "60" || denials > 0 || calls < 60 || calls > sent.Load() {
			t.Errorf("the number is %s after %d requests, %d verdicts and %d denials", got, sent.Load(), calls, denials)
		}
	})
}

// meddler is a validator that refuses the data "bad" and the delete of keys named keep. It notes what it accepts.
type meddler struct {
	during atomic.Pointer[func()] // runs once, in the next call
	mu     sync.Mutex             // guards judged
	judged []string
}

func (m *meddler) judge(w sdk.Write) error {
	if during := m.during.Swap(nil); during != nil {
		(*during)()
	}
	var paths []string
	for i, op := range w.Ops {
		if string(op.Data) == "bad" || op.Kind == sdk.OpDelete && strings.HasSuffix(op.Path, "/keep") {
			return &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: "no"}
		}
		if op.Kind == sdk.OpDelete {
			paths = append(paths, op.Path)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(paths) > 0 {
		m.judged = append(m.judged, strings.Join(paths, " "))
	}
	return nil
}

func TestValidatorsJudgeTheWritesThatTakeEffect(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var m meddler
		n := openNode(t, Config{ID: "n1", Engine: judge(m.judge)})
		c, other := openKeys(t, n), openClient(t, n, sdk.Login{})
		c.must(onKeys(putKey("/jobs/a", "v"), putKey("/flag", "v")))
		c.enforce("/etcd/jobs/*", "old")
		meanwhile := func(step sdk.KeyStep) { m.during.Store(new(func() { other.must(onKeys(step)) })) }
		refused := func(op sdk.Op, path string, denials int) {
			t.Helper()
			if r := c.ask(op).Result.Refusal; r == nil || r.Path != path || r.Validator != "judge" || len(n.Denials()) != denials {
				t.Errorf("the refusal is %+v, want one of %s; the denials are %+v", r, path, n.Denials())
			}
		}

		c.must(ifModified("/flag", 2, putKey("/jobs/b", "good"), putKey("/jobs/b", "bad")))
		meanwhile(putKey("/flag", "v")) // the comparison fails after all
		c.must(ifModified("/flag", 2, putKey("/jobs/b", "bad"), getKeys(oneKey("/flag"))))
		synctest.Wait() // raft may count an entry after its reply
		before := n.log.Status().LastIndex
		meanwhile(putKey("/flag", "v")) // likewise, but Apply finds that out
		c.must(ifModified("/flag", 4, putKey("/jobs/b", "good"), getKeys(oneKey("/flag"))))
		synctest.Wait()
		if n.log.Status().LastIndex != before+2 {
			t.Errorf("the two writes of a race take %d entries", n.log.Status().LastIndex-before)
		}
		meanwhile(putKey("/flag", "v")) // Apply would take the branch that no validator has seen
		refused(ifModified("/flag", 5, putKey("/jobs/b", "good"), putKey("/jobs/c", "bad")), "/etcd/jobs/c", 1)

		meanwhile(putKey("/jobs/keep", "v"))
		refused(onKeys(deleteKeys(sdk.KeyPrefix("/jobs/"))), "/etcd/jobs/keep", 2)
		meanwhile(putKey("/jobs/b", "changed")) // the rule has read the old data
		c.must(onKeys(deleteKeys(sdk.KeySpan{Start: "/jobs/b", End: "/jobs/c"})))
		meanwhile(putKey("/jobs/beside", "v"))
		c.must(onKeys(deleteKeys(sdk.KeyPrefix("/jobs/a"))))
		if want := []string{"/etcd/jobs/a /etcd/jobs/b", "/etcd/jobs/b", "/etcd/jobs/b", "/etcd/jobs/a"}; !slices.Equal(m.judged, want) {
			t.Errorf("the rule has accepted the deletes %q, want %q", m.judged, want)
		}
	})
}

// The writers never rest, so the delete gets through only because they wait for it.
func TestADeleteOfABusyRangeGetsItsTurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var m meddler
		c := openCluster(t, judge(m.judge))
		_, followers := c.leader()
		deleter := openKeys(t, c.nodes[followers[0]])
		deleter.must(onKeys(putKey("/jobs/first", "v")))
		deleter.enforce("/etcd/jobs/*", "none")
		var writers sync.WaitGroup
		var done atomic.Bool
		for i := range 12 {
			writer := openClient(t, c.nodes[i%3], sdk.Login{})
			writers.Go(func() {
				for k := 0; !done.Load(); k++ {
					if reply := writer.ask(onKeys(putKey(fmt.Sprint("/jobs/", i, "-", k), "v"))); reply.Code != sdk.OK {
						t.Errorf("session %d: %v", i, reply.Code)
					}
				}
			})
		}
		for range 3 {
			step := deleteKeys(sdk.KeyPrefix("/jobs/"))
			step.Previous = true
			reply := deleter.ask(onKeys(step))
			if reply.Code != sdk.OK {
				t.Errorf("the delete: %v", reply.Code)
				break
			}
			var paths []string
			for _, key := range reply.Result.Keys.Steps[0].Keys {
				paths = append(paths, etcd.Path(key.Key))
			}
			if m.mu.Lock(); len(paths) > 0 && m.judged[len(m.judged)-1] != strings.Join(paths, " ") {
				t.Errorf("it has deleted %q, and the rule has judged %q", paths, m.judged[len(m.judged)-1])
			}
			m.mu.Unlock()
		}
		done.Store(true)
		writers.Wait()
		c.agree()
	})
}

func TestAFullStoreAcceptsWhatMakesRoomAmongKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		c := openKeys(t, n)
		c.must(onKeys(putKey("/a", ""), putKey("/a/b", ""), putKey("/c", ""), putKey("/c/d", ""), putKey("/e", ""), putKey("/f", "")))
		c.fill()
		multi := func(ops ...sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: ops} }
		for _, op := range []sdk.Op{
			onKeys(putKey("/new", "v")), ifModified("/e", 1, deleteKeys(oneKey("/e")), putKey("/e", "v")), set("/etcd", tenthOfMiB),
			multi(sdk.Op{Kind: sdk.OpPut, Path: "/etcd/new"}), {Kind: sdk.OpPut, Path: "/n0"},
		} {
			if m := c.ask(op); m.Code != sdk.CodeSystemError {
				t.Errorf("%+v: %v", op.Keys, m.Code)
			}
		}
		for _, op := range []sdk.Op{
			ifModified("/e", 1, putKey("/e", "v"), getKeys(oneKey("/e"))), ifModified("/e", 2, deleteKeys(oneKey("/e")), putKey("/e", "v")),
			onKeys(deleteKeys(oneKey("/a"))), multi(sdk.Op{Kind: sdk.OpPut, Path: "/etcd/c"}), set("/etcd", `{"compacted":3}`),
		} {
			c.must(op)
		}
		// The second transaction puts only because of the first.
		replies := c.pipeline(onKeys(deleteKeys(oneKey("/f"))), ifModified("/f", 0, putKey("/g", "v"), getKeys(oneKey("/f"))))
		if s, _ := n.KeyStatus(t.Context(), etcd); replies[1].Code != sdk.CodeSystemError || s.Keys != 2 {
			t.Errorf("the put gets %v, and %d keys are left", replies[1].Code, s.Keys)
		}
	})
}

func TestTheAuditHasTheWritesOfKeysThatTookEffect(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var mu sync.Mutex // guards lines
		var lines []string
		n := openNode(t, Config{ID: "n1", Audit: func(a *Audited) {
			line := fmt.Sprint(a.Reply.Code, ":")
			for _, op := range append(a.Op.Ops, a.Op) {
				line += fmt.Sprint(" ", op.Kind, " ", op.Path)
			}
			mu.Lock()
			defer mu.Unlock()
			lines = append(lines, line)
		}})
		c := openKeys(t, n)
		c.must(sdk.Op{Kind: sdk.OpPut, Path: "/etcd/closed", ACL: []sdk.ACL{{Identity: sdk.Anyone}}})
		c.must(ifModified("/a/b", 7, putKey("/not", "v"), putKey("/a/b", "v")))
		c.must(ifModified("/a/b", 7, putKey("/not", "v"), getKeys(oneKey("/a/b"))))
		c.must(onKeys(deleteKeys(sdk.KeyPrefix("/a")), putKey("/c", "v")))
		c.ask(onKeys(putKey("/d", "v"), putKey("/closed/e", "v")))
		mu.Lock()
		defer mu.Unlock()
		want := []string{"ok: put /etcd/a/b", "ok: delete /etcd/a/b put /etcd/c multi ", "not authorized: put /etcd/closed/e"}
		if !slices.Equal(lines[3:], want) {
			t.Errorf("the audit has %q, want %q", lines[3:], want)
		}
	})
}

// A rule that reads the old value gives each put a guard that the other puts break. They take turns, so none fails.
func TestPlainPutsOnOneKeyAllSucceedUnderARule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, judge(func(sdk.Write) error { return nil }))
		openKeys(t, c.nodes[0]).enforce("/etcd/*", "old")
		var writers sync.WaitGroup
		const sessions, puts = 48, 4
		for i := range sessions {
			writer := openClient(t, c.nodes[i%3], sdk.Login{})
			writers.Go(func() {
				for _, m := range writer.pipeline(slices.Repeat([]sdk.Op{onKeys(putKey("/busy", "v"))}, puts)...) {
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
		if calls > 8*sessions*puts {
			t.Errorf("%d writes were judged %d times", sessions*puts, calls)
		}
	})
}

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

func TestGetKeysPassesAClosedRootToTheOwnSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openShop(t)
		w.root.must(setACLOf("/etcd", sdk.ACL{Identity: sdk.Anyone}))
		all := sdk.KeyRequest{Span: sdk.KeyPrefix("")}
		w.readsKeys(w.login("ruby"), all, "/shop/price=2")
		w.readsKeys(w.login("bill"), all, sdk.CodeNoAuth)
		w.root.must(setACLOf("/etcd", sdk.ACL{Perms: sdk.PermWrite, Identity: sdk.Anyone}))
		w.readsKeys(w.login("ruby"), all, sdk.CodeNoAuth)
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
		expect(keyInSpace, sdk.CodeNoAuth, "")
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

// The server looks for the missing parents of a key while it holds the state. It gives up where Apply would.
func TestDeepKeysUnderARule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openKeys(t, n)
		c.putRule("r", `{"cel": "false", "paths": ["/etcd/closed"]}`)
		for key, want := range map[string]sdk.Code{
			"/open" + strings.Repeat("/", 2000):   sdk.OK,
			"/closed" + strings.Repeat("/", 2000): sdk.CodeBadArguments,
			"/other" + strings.Repeat("/", 3000):  sdk.CodeTooLarge,
			"/other" + strings.Repeat("/", 1<<20): sdk.CodeTooLarge,
		} {
			if m := c.ask(onKeys(putKey(key, "v"))); m.Code != want {
				t.Errorf("the put of %.8s with %d bytes gives %v, want %v", key, len(key), m.Code, want)
			}
		}
	})
}

func TestARuleSeesKeysByItsEdition(t *testing.T) {
	const (
		schema     = `"schema": {"type": "object"}`
		references = `"builtin": "references", "strict": true, "settings": "/etcd/routes /etcd/s"`
		size       = `"builtin": "size", "strict": true, "settings": "/etcd/s - 4"`
	)
	set := func(key, value string) sdk.Op { return onKeys(putKey(key, value)) }
	drop := func(key string) sdk.KeyStep { return deleteKeys(oneKey(key)) }
	null := sdk.Op{Kind: sdk.OpSetData, Path: "/etcd/s/both", Version: sdk.AnyVersion}
	ephemeral := create("/etcd/s/e", "")
	ephemeral.Mode, ephemeral.Data = sdk.ModeEphemeral, nil
	for _, test := range []struct {
		name, rule string
		write      sdk.Op
		refusedIn  string // the editions
	}{
		{"new empty key", schema, set("/new", ""), "2"},
		{"empty key stays empty", schema, set("/s/empty", ""), "2"},
		{"parent becomes an empty key", schema, set("/s/parent", ""), "2"},
		{"empty node outside", schema, create("/plain", ""), ""},
		{"typed", `"builtin": "typed"`, set("/new", ""), "2"},
		{"monotonic", `"builtin": "monotonic"`, set("/new", ""), "2"},
		{"new text", `"cel": "newText != ''"`, set("/new", ""), "2"},
		{"old text", `"cel": "oldText != ''"`, set("/s/empty", "1"), "2"},
		{"old text of a parent", `"cel": "oldText != ''"`, set("/s/parent", "1"), ""},
		{"new parent", `"cel": "name == 'key'"`, set("/new/key", "1"), "1"},
		{"bad name of a parent", `"builtin": "naming"`, set("/Bad_Name/key", "1"), "12"},
		{"good name of a parent", `"builtin": "naming"`, set("/good/key", "1"), ""},
		{"name without a leading slash", `"builtin": "naming"`, set("good/key", "1"), "1"},
		{"ephemeral node with null data", references, ephemeral, "12"},
		{"deleted parent", `"cel": "name == 'key'"`, deleteTree("/etcd/s/parent"), "1"},
		{"first value", `"builtin": "immutable"`, set("/s/parent", "1"), "1"},
		{"second value", `"builtin": "immutable"`, set("/s/empty", "1"), "12"},
		{"first value of a new parent", `"builtin": "immutable"`, onKeys(putKey("/a/b", "1"), putKey("/a", "1")), "1"},
		{"first value is a create", `"cel": "false", "kinds": ["create"]`, set("/s/parent", "1"), "2"},
		{"second value is no create", `"cel": "false", "kinds": ["create"]`, set("/s/both", "1"), ""},
		{"null is a delete", `"cel": "false", "kinds": ["delete"]`, null, "2"},
		{"has a parent", `"cel": "before.has('/etcd/s/parent') || after.has('/etcd/s/parent')"`, set("/new", "1"), "2"},
		{"has an empty key", `"cel": "before.has('/etcd/s/empty') && after.has(path)"`, set("/s/parent", ""), ""},
		{"parent without keys", `"cel": "'/etcd/s/gone' in before.children('/etcd/s')"`, set("/new", "1"), "2"},
		{"last key", `"cel": "'/etcd/s/parent' in after.children('/etcd/s')"`, onKeys(drop("/s/parent/key")), "2"},
		{"key becomes a parent", `"cel": "path in after.children(parent)"`, onKeys(drop("/s/both")), "1"},
		{"reference to a parent", references, set("/routes/r", "parent"), "2"},
		{"reference to an empty key", references, set("/routes/r", "empty"), ""},
		{"room of a parent without keys", size, set("/s/new/key", "1"), "1"},
		{"parent gets a key again", size, onKeys(putKey("/s/gone/key", "1"), putKey("/s/new", "1")), "12"},
	} {
		for _, edition := range []string{"1", "2"} {
			simulate(t, func(t *testing.T) {
				n := openNode(t, Config{ID: "n1"})
				c := openKeys(t, n)
				c.must(onKeys(putKey("/s/empty", ""), putKey("/s/parent/key", "1"), putKey("/s/both", "1"), putKey("/s/both/key", "1")))
				c.must(sdk.Op{Kind: sdk.OpPut, Path: "/etcd/s/gone/too"})
				c.putRule("r", fmt.Sprintf(`{%s, "paths": ["/**"], "edition": %s}`, test.rule, edition))
				m, want := c.pipeline(test.write)[0], strings.Contains(test.refusedIn, edition)
				if (m.Result.Refusal != nil) != want || !want && m.Code != sdk.OK {
					t.Errorf("%s, edition %s: %v, %v", test.name, edition, m.Code, m.Result.Refusal)
				}
				if outdated := n.Rules()[0].Outdated; (outdated != "") != (edition == "1") {
					t.Errorf("%s, edition %s: outdated is %q", test.name, edition, outdated)
				}
			})
		}
	}
}

// parentEngine takes a second to load a module. The module refuses the name Bad, and asks for parents if its code says so.
type parentEngine struct{}

type parentModule struct {
	judge
	asks bool
}

func (m parentModule) SeesParents() bool { return m.asks }

func (parentEngine) Load(_ context.Context, m sdk.Module) (sdk.Validator, error) {
	time.Sleep(time.Second)
	return parentModule{asks: string(m.Code) == "asks", judge: func(w sdk.Write) error {
		if slices.ContainsFunc(w.Ops, func(op sdk.WriteOp) bool { return strings.HasSuffix(op.Path, "/Bad") }) {
			return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: "bad name"}
		}
		return nil
	}}, nil
}

// A stored module is renewed. A put then arrives at a member that is still loading the module.
func TestAModuleSeesParentsOnlyIfItAsks(t *testing.T) {
	for code, asks := range map[string]bool{"asks": true, "plain": false} {
		simulate(t, func(t *testing.T) {
			cluster := openCluster(t, parentEngine{})
			c, other := openKeys(t, cluster.nodes[0]), openClient(t, cluster.nodes[1], sdk.Login{})
			c.install("r", code, "/etcd/s/*")
			stored := string(c.must(get("/grove/validators/r")).Result.Data)
			m := c.pipeline(set("/grove/validators/r", `{"edition": 2, `+stored[1:]))[0]
			if m.Code != sdk.OK || (len(m.Result.Warnings) == 0) != asks {
				t.Errorf("%s: the renewal gives %v with the warnings %v", code, m.Code, m.Result.Warnings)
			}
			other.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
			m = other.pipeline(onKeys(putKey("/s/Bad/key", "1")))[0]
			if (m.Code != sdk.OK) != asks {
				t.Errorf("%s: the put gives %v", code, m.Code)
			}
		})
	}
}

func TestAParentBecomesAKeyWithALease(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openKeys(t, openNode(t, Config{ID: "n1"}))
		c.putRule("r", `{"builtin": "immutable", "paths": ["/etcd/**"], "edition": 2}`)
		c.must(onKeys(putKey("/a/b", "1")))
		leased := putKey("/a", "1")
		leased.Lease = c.grantLease(time.Hour)
		c.must(onKeys(leased))
	})
}

func TestNullDataDoesNotHideTheACLOfANewKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openKeys(t, openNode(t, Config{ID: "n1"}))
		c.must(onKeys(putKey("/a/b", "1")))
		c.putRule("r", `{"builtin": "owner", "paths": ["/etcd/**"], "edition": 2}`)
		null := sdk.Op{Kind: sdk.OpSetData, Path: "/etcd/a", Version: sdk.AnyVersion}
		value := null
		value.Data = []byte("1")
		refusal := c.pipeline(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{null, value}})[0].Result.Refusal
		if refusal == nil || !strings.Contains(refusal.Reason, "world:anyone") {
			t.Errorf("refusal %v, want one that names the ACL of the parent", refusal)
		}
	})
}

func TestAPatternForgetsTheRootOfKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openKeys(t, n)
		c.must(onKeys(putKey("/service/db/config", "1"), putKey("bare/a", "1"), putKey("/both/a", "1")))
		c.must(create("/both", ""))
		c.putRule("r", `{"cel": "new > 0", "paths": ["/a"]}`)
		for pattern, meant := range map[string]string{
			"/service/*/config": "/etcd/service/*/config", "/bare/*": "/etcd/%-/bare/*",
			"/etcd/service/*": "", "/**/config": "", "/both/*": "", "/later/*": "",
		} {
			rule := fmt.Appendf(nil, `{"cel": "new > 0", "paths": [%q]}`, pattern)
			op := sdk.Op{Kind: sdk.OpSetData, Path: "/grove/validators/r", Data: rule, Version: sdk.AnyVersion}
			warnings := c.pipeline(op)[0].Result.Warnings
			weak := n.Rules()[0].Weak
			if want := meant != ""; (len(warnings) > 0) != want || (weak != "") != want || !strings.Contains(weak, meant) {
				t.Errorf("%s: warnings %v, weakness %q", pattern, warnings, weak)
			}
		}
	})
}

func TestARuleAboutValuesAcceptsLocksAndLabelsAndNoOtherEmptyKey(t *testing.T) {
	for _, rule := range []string{
		`"schema": {"type": "object"}`,
		`"schema": {"type": "object", "properties": {"n": {"default": 1}}}, "defaults": true`,
		`"builtin": "typed", "strict": true`,
		`"builtin": "json-schema", "settings": {"type": "object"}`,
		`"cel": "new.n > 0"`,
		`"cel": "newText.startsWith('{') && oldText != ''"`,
		`"cel": "new.n > 0 && old.n > 0", "format": "toml"`,
	} {
		simulate(t, func(t *testing.T) {
			c := openKeys(t, openNode(t, Config{ID: "n1"}))
			c.putRule("r", `{"paths": ["/etcd/shop/**"], "edition": 2, `+rule+"}")
			own, other := c.grantLease(time.Hour), c.grantLease(time.Hour)
			key := fmt.Sprintf("/shop/nightly/%x", own)
			put := func(key, value string, lease int64) sdk.KeyStep {
				step := putKey(key, value)
				step.Lease, step.KeepLease = max(lease, 0), lease == sdk.KeepLease
				return step
			}
			for _, test := range []struct {
				name     string
				step     sdk.KeyStep
				accepted bool
			}{
				{"no lease", put(key, "", 0), false},
				{"another lease", put(key, "", other), false},
				{"another name", put("/shop/config", "", own), false},
				{"a campaign with a bad value", put(key, "bad", own), false},
				{"lock", put(key, "", own), true},
				{"lock again", put(key, "", own), true},
				{"a waiter raises the version", put(key, "", sdk.KeepLease), true},
				{"a bad proclamation", put(key, "bad", sdk.KeepLease), false},
				{"the key leaves its lease", put(key, "", 0), false},
				{"unlock", deleteKeys(oneKey(key)), true},
				{"a label", put("/shop/config\x00label-flags-7", "", 0), true},
				{"a label with a bad value", put("/shop/config\x00label-flags-7", "bad", 0), false},
				{"a key below a label", put("/shop/config\x00label-flags-7/a", "", 0), false},
				{"no zero byte", put("/shop/config%00label-flags-7", "", 0), false},
				{"a lock of release 0.5.0", put(key+"-hold-0123456789abcdef", "", own), true},
			} {
				m := c.pipeline(onKeys(test.step))[0]
				if (m.Code == sdk.OK) != test.accepted || (m.Result.Refusal == nil) != test.accepted {
					t.Errorf("%s: %s: %v, %v", rule, test.name, m.Code, m.Result.Refusal)
				}
			}
		})
	}
}
