package reconfig

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// fakeLog holds a member list that another server changes too.
type fakeLog struct {
	Log
	store   *store.Store
	index   uint64
	members []sdk.Member

	beforeAdd     func() // the other server's changes between the plan and the first step
	duringPromote func() // its changes while a new voter copies the log
	catchesUp     bool   // the new voter copies the log, so Promote notices a changed list
	loseReply     bool   // AddObserver succeeds, and reports an error

	leader    string
	followers []string
}

// newService returns a service of the server n1 over a log with that one member.
func newService(l *fakeLog) *Service {
	l.store = store.New(feed.Default())
	l.set(sdk.Member{ID: "n1", Addr: "h1:1"})
	return New(Config{
		Leadership: steadyLeader{}, Proposer: noHolds{}, ID: "n1", JoinTimeout: 1, Log: l, Store: l.store, Logger: slog.New(slog.DiscardHandler),
	})
}

// noHolds refuses every record, so a change goes on without a hold.
type noHolds struct{ Proposer }

func (noHolds) Propose(context.Context, txn.Txn) error { return sdk.ErrNotServing }

// replace replaces or removes a member, if the list still has the index after.
func (l *fakeLog) replace(after uint64, id string, by ...sdk.Member) (uint64, error) {
	if after != l.index {
		return 0, membership.ErrChanged
	}
	l.index++
	l.members = append(slices.DeleteFunc(l.members, func(m sdk.Member) bool { return m.ID == id }), by...)
	l.store.Update(func(m *fsm.Machine) { m.ApplyMembers(l.members) })
	return l.index, nil
}

func (l *fakeLog) set(members ...sdk.Member) {
	for _, m := range members {
		_, _ = l.replace(l.index, m.ID, m)
	}
}

// others returns the ids of all members but n1.
func (l *fakeLog) others() string { return strings.Join(l.store.OtherMembers("n1"), " ") }

func (l *fakeLog) CheckRuns(context.Context, cluster.Member) error { return nil }

func (l *fakeLog) HaveMajority(context.Context, []cluster.Member) bool { return true }

func (l *fakeLog) AddObserver(_ context.Context, m cluster.Member, after uint64) (uint64, error) {
	if l.beforeAdd != nil {
		l.beforeAdd()
	}
	index, err := l.replace(after, m.ID, sdk.Member{ID: m.ID, Addr: m.Addr, Observer: true})
	if l.loseReply {
		return 0, errors.New("no reply")
	}
	return index, err
}

func (l *fakeLog) Promote(ctx context.Context, _ string, after uint64) (uint64, error) {
	if l.duringPromote != nil {
		l.duringPromote()
	}
	if l.catchesUp && after != l.index {
		return 0, membership.ErrChanged
	}
	<-ctx.Done()
	return 0, ctx.Err()
}

func (l *fakeLog) Remove(_ context.Context, id string, after uint64) (uint64, error) {
	return l.replace(after, id)
}

func (l *fakeLog) Status() replica.Status {
	return replica.Status{MembersIndex: l.index, Leader: l.leader, Followers: l.followers}
}

// A new voter that does not copy the log in time is removed again, whatever another server does with other members
// meanwhile. If that server has changed the new member itself, the member stays.
func TestFailedAddIsUndone(t *testing.T) {
	n4, n5 := sdk.Member{ID: "n4", Addr: "h4:1", Observer: true}, sdk.Member{ID: "n5", Addr: "h5:1"}
	promoted, moved := n4, n4
	promoted.Observer, moved.Addr = false, "h4:2"
	for name, test := range map[string]struct {
		early, late []sdk.Member // what the other server sets before the first step, and while n4 copies the log
		loseReply   bool
		remain      string
	}{
		"no other change":            {},
		"the reply is lost":          {loseReply: true},
		"it adds another member":     {late: []sdk.Member{n5}, remain: "n5"},
		"it gives n4 a vote":         {late: []sdk.Member{promoted}, remain: "n4"},
		"it moves n4":                {late: []sdk.Member{moved}, remain: "n4"},
		"it has added n4 before":     {early: []sdk.Member{n4}, remain: "n4"},
		"it has added another first": {early: []sdk.Member{n5}, remain: "n5"},
	} {
		t.Run(name, func(t *testing.T) {
			l := &fakeLog{loseReply: test.loseReply}
			l.beforeAdd, l.duringPromote = sync.OnceFunc(func() { l.set(test.early...) }), func() { l.set(test.late...) }
			if _, err := newService(l).Change(t.Context(), 7, &sdk.Reshape{Joining: "server.n4=h4:1", Version: -1}); err == nil {
				t.Error("the change has succeeded")
			}
			if got := l.others(); got != test.remain {
				t.Errorf("the members are %q, want %q", got, test.remain)
			}
		})
	}
}

// The reply to a step is lost, and so is the client, which may have repeated its request at another server.
func TestInvitedMemberStaysWhenTheClientHasGone(t *testing.T) {
	for gone, remain := range map[bool]string{false: "", true: "n4"} {
		l := &fakeLog{loseReply: true}
		s := newService(l)
		c := &change{Config: &s.cfg, basedOn: l.index, plan: roster.Plan{
			Add: []sdk.Member{{ID: "n4", Addr: "h4:1"}}, Promote: []string{"n4"}, Invite: []string{"n4"},
		}}
		ctx, cancel := context.WithCancel(t.Context())
		if gone {
			cancel()
		}
		if err := c.runSteps(ctx); err == nil || l.others() != remain {
			t.Errorf("the client has gone: %v; the members are %q after the error %v", gone, l.others(), err)
		}
		cancel()
	}
}

// The error names the member that did not copy the log, its address, and what the server knows about it.
func TestSlowVoterIsNamed(t *testing.T) {
	for name, test := range map[string]struct {
		leader    string
		followers []string
		want      string
	}{
		"not connected": {"n1", []string{"n3"}, "it is not connected to the leader: check that it runs at this address"},
		"slow":          {"n1", []string{"n3", "n4"}, "it is connected to the leader, and still copies the log"},
		"at a follower": {"n2", nil, "only the leader knows whether it is connected"},
	} {
		s := newService(&fakeLog{leader: test.leader, followers: test.followers})
		_, err := s.Change(t.Context(), 7, &sdk.Reshape{Joining: "server.n4=h4:1", Version: -1})
		want := "member n4 at h4:1: it has not copied the log in time: " + test.want
		if code, _ := errors.AsType[sdk.Code](err); code != sdk.CodeNewConfigNoQuorum || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, with the code %v", name, err, code)
		}
	}
}

// A follower plans with a member list that the leader has already replaced. It plans again, unless the client has named the
// version that it expects.
func TestOutdatedPlanIsRepeated(t *testing.T) {
	for version, want := range map[int64]struct {
		code    sdk.Code
		members string
	}{anyVersion: {sdk.OK, "n4 n5"}, 0: {sdk.CodeBadVersion, "n4"}} {
		l := new(fakeLog)
		l.beforeAdd = sync.OnceFunc(func() { l.set(sdk.Member{ID: "n4", Addr: "h4:1", Observer: true}) })
		_, err := newService(l).Change(t.Context(), 7, &sdk.Reshape{Joining: "server.n5=h5:1:observer", Version: version})
		if code, _ := errors.AsType[sdk.Code](err); code != want.code || (err == nil) != (code == sdk.OK) || l.others() != want.members {
			t.Errorf("version %d: %v, and the members are %q; want %+v", version, err, l.others(), want)
		}
	}
}

// Another operator adds a member while a change waits for its new voter. A second plan of the full list would remove that
// member.
func TestChangeThatHasWaitedIsNotRepeated(t *testing.T) {
	l := &fakeLog{catchesUp: true}
	s := newService(l)
	s.cfg.JoinTimeout = time.Minute
	l.set(sdk.Member{ID: "n4", Addr: "h4:1", Observer: true})
	l.duringPromote = func() {
		if strings.Contains(l.others(), "n5") {
			t.Fatal("the change was planned again")
		}
		l.set(sdk.Member{ID: "n5", Addr: "h5:1", Observer: true})
	}
	_, err := s.Change(t.Context(), 7, &sdk.Reshape{Members: "server.n1=h1:1,server.n4=h4:1", Version: anyVersion})
	if !errors.Is(err, sdk.CodeBadVersion) || l.others() != "n4 n5" {
		t.Errorf("%v, and the members are %q", err, l.others())
	}
}

// steadyLeader is the leadership of a server that always has a leader.
type steadyLeader struct{ Leadership }

func (steadyLeader) LeaderTerm() uint64 { return 1 }
