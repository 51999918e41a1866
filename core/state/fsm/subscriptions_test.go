package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// subscribed is a machine with a session, and the outcome of its last record about subscriptions.
type subscribed struct {
	*Machine
	t       *testing.T
	session int64
	seq     uint64
	outcome subscriptions.Outcome
}

func (m *subscribed) Notify(n Notice) error {
	if n.Kind == SubscribeApplied {
		m.outcome = *n.Subscribe
	}
	return nil
}

func newSubscribed(t *testing.T) *subscribed {
	m := &subscribed{Machine: New(feed.Limits{}), t: t}
	m.Observe(unobserved{}, m)
	apply(t, m.Machine, savedAt, txn.Txn{Kind: txn.Raise, Level: feature.Newest}, open)
	m.session = m.Zxid
	return m
}

func (m *subscribed) do(time int64, c subscriptions.Command) subscriptions.Outcome {
	m.t.Helper()
	apply(m.t, m.Machine, time, txn.Txn{Kind: txn.Subscribe, Command: c.Encode()}, txn.Txn{Kind: txn.Clock, Steady: time})
	return m.outcome
}

// define makes a subscription that has read all changes so far. It returns nil if that is refused.
func (m *subscribed) define(time int64, name, path string) *subscriptions.Subscription {
	m.t.Helper()
	key := subscriptions.Key{Name: name}
	m.do(time, subscriptions.Command{Define: &subscriptions.Define{Key: key, Paths: []string{path}, Start: sdk.PositionAfter(m.Zxid), Resumes: true}})
	return m.Subscriptions.Find(key)
}

func (m *subscribed) put(path string) {
	m.t.Helper()
	apply(m.t, m.Machine, m.Time, txn.Txn{Kind: txn.Write, Session: m.session, Seq: m.seq, Op: sdk.Op{Kind: sdk.OpPut, Path: path, ACL: sdk.OpenACL()}})
	m.seq++
}

// take gives a process the changes of a subscription from its offset on.
func (m *subscribed) take(s *subscriptions.Subscription) subscriptions.Outcome {
	m.t.Helper()
	take := &subscriptions.Take{Edition: s.Edition, From: s.Next, First: s.Next, To: sdk.PositionAfter(m.Zxid)}
	return m.do(m.Time, subscriptions.Command{ID: s.ID, Process: subscriptions.Process{Holder: 1}, Take: take})
}

func TestSnapshotKeepsSubscriptions(t *testing.T) {
	m := newSubscribed(t)
	behind, _, _ := m.define(savedAt, "behind", "/a"), m.define(savedAt, "idle", "/b"), m.define(savedAt, "all", "/")
	m.put("/a")
	if !m.take(behind).Taken {
		t.Fatal("the process gets nothing")
	}
	state, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, m.Machine)), feed.Limits{}, allocate)
	if err != nil {
		t.Fatal(err)
	}
	loaded := &subscribed{Machine: New(feed.Limits{}), t: t, session: m.session, seq: m.seq}
	loaded.Replace(state)
	for _, each := range []*subscribed{m, loaded} {
		each.put("/b")
		if from, unread := each.Subscriptions.Find(subscriptions.Key{Name: "idle"}).Unread(); !unread || from.Zxid != each.Zxid {
			t.Errorf("the idle subscription continues at %v, %v, want zxid %d", from, unread, each.Zxid)
		}
	}
	if !bytes.Equal(snapshotOf(t, m.Machine), snapshotOf(t, loaded.Machine)) {
		t.Error("the loaded state differs")
	}
}

func TestRestoreGivesEverySubscriptionOneGap(t *testing.T) {
	m := newSubscribed(t)
	behind, idle := m.define(savedAt, "behind", "/a"), m.define(savedAt, "idle", "/b")
	m.put("/a")
	m.take(behind)
	formerID := behind.ID
	leadAfterRestore(t, m.Machine, savedAt+1000)
	for _, s := range []*subscriptions.Subscription{behind, idle} {
		if _, unread := s.Unread(); unread || len(s.Claims) != 1 || !s.Claims[0].Gap || s.ID == formerID {
			t.Errorf("after the restore: %+v", s)
		}
	}
}

func TestSubscriptionWorksWhileTheClusterFollowsAnEnsemble(t *testing.T) {
	m := newSubscribed(t)
	m.Migration.Phase = PhaseFollowing
	s := m.define(savedAt, "printer", "/a")
	m.applyFollowed(&txn.Followed{Zxid: m.Zxid + 1, Ops: []sdk.Op{{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()}}})
	before := m.Zxid
	if s == nil || s.Next.Zxid != before || !m.take(s).Taken || m.Zxid != before {
		t.Errorf("at zxid %d: %+v, %+v", m.Zxid, s, m.outcome)
	}
}

func TestOnlyAbandonedSubscriptionsWithoutUnreadChangesMakeRoom(t *testing.T) {
	m := newSubscribed(t)
	long := fmt.Sprintf("/%063000d", 0) // it counts 62 times
	m.define(savedAt, "behind", "/a")
	m.put("/a")
	count := 0
	for m.define(savedAt, fmt.Sprint(count), long) != nil {
		count++
	}
	if !errors.Is(m.outcome.Err, sdk.CodeBadArguments) || count != (subscriptions.MaxOfUser-1)/62 {
		t.Fatalf("after %d subscriptions: %v", count, m.outcome.Err)
	}
	if m.define(savedAt+subscriptions.AbandonedAfter, "later", long) == nil {
		t.Fatal(m.outcome.Err)
	}
	for name, stays := range map[string]bool{"behind": true, "0": false, "1": true} {
		if found := m.Subscriptions.Find(subscriptions.Key{Name: name}) != nil; found != stays {
			t.Errorf("the subscription %s exists: %v", name, found)
		}
	}
}

func TestUseFollowsThePathsOfSubscriptions(t *testing.T) {
	m := newSubscribed(t)
	uses := func(want int) {
		t.Helper()
		if byUser, all := m.Subscriptions.Uses(); byUser[""] != want || all != want {
			t.Fatalf("the users have %v, and the cluster %d, want %d", byUser, all, want)
		}
	}
	m.define(savedAt, "short", "/a")
	grown := m.define(savedAt, "grown", "/a")
	uses(2)
	m.define(savedAt, "grown", fmt.Sprintf("/%03000d", 0))
	uses(4)
	m.restartSubscriptions()
	uses(4)
	m.do(savedAt, subscriptions.Command{ID: grown.ID, Remove: true})
	uses(1)
}

func TestNextHorizonComesLongBeforeTheHorizon(t *testing.T) {
	m := newSubscribed(t)
	m.put("/a")
	change, warned := m.Zxid, 0
	for m.Horizon() < change {
		if m.NextHorizon() >= change {
			warned++
		}
		m.beginEpoch(0)
	}
	if warned < 100 {
		t.Errorf("a reader has had %d elections to copy the change", warned)
	}
}
