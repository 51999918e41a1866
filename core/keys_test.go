package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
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

func TestBelowLevel4KeysCanOnlyBeRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openKeys(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = 3 }) // as after an upgrade
		c.must(create("/etcd/a", "v"))
		r, err := n.ReadKeys(t.Context(), etcd, 0, onKeys(getKeys(oneKey("/a"))).Keys)
		if s, _ := n.KeyStatus(t.Context(), etcd); err != nil || r.Steps[0].Count != 1 || s.Evaluates {
			t.Errorf("the read gives %+v, %v, and the status is %+v", r, err, s)
		}
		if m := c.ask(onKeys(putKey("/a", "w"))); m.Code != sdk.CodeUnimplemented {
			t.Errorf("the transaction: %v", m.Code)
		}
	})
}
