package etcd_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// This file runs on the virtual time of testing/synctest.

// stallingMember stands still for five seconds after its next read of keys, once stalls is set.
type stallingMember struct {
	*core.Node
	stalls atomic.Bool
	frozen atomic.Bool // its next status takes two seconds, as if the process stood still
	outage sdk.OutageSignal
	lags   atomic.Bool // it stands still for five seconds after it has next read the root
}

func (m *stallingMember) KeyStatus(ctx context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	status, err := m.Node.KeyStatus(ctx, root)
	if m.lags.Swap(false) {
		time.Sleep(5 * time.Second)
	}
	return status, err
}

func (m *stallingMember) Status(ctx context.Context) (sdk.Status, error) {
	if m.frozen.Swap(false) {
		time.Sleep(2 * time.Second)
	}
	return m.Node.Status(ctx)
}

func (m *stallingMember) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	return m.outage.Await(ctx, func(now sdk.Outage) bool { return now != known })
}

func (m *stallingMember) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	result, err := m.Node.ReadKeys(ctx, root, revision, txn)
	if m.stalls.Swap(false) {
		time.Sleep(5 * time.Second)
	}
	return result, err
}

// lockStory has two members, and the leases of ann, who holds the lock /l, and ben.
type lockStory struct {
	*testing.T
	member     *stallingMember
	slow, fast *frontend
	ann, ben   int64
}

func runLockStory(t *testing.T, tell func(*lockStory)) {
	simtest.Run(t, func(t *testing.T) {
		s := &lockStory{T: t, member: &stallingMember{Node: openNode(t)}}
		s.slow, s.fast = serve(t, s.member, nil), serve(t, s.member.Node, nil)
		s.ann, s.ben = s.fast.grant(), s.fast.grant()
		s.take(s.ann)
		tell(s)
	})
}

func lockKey(lease int64) []byte { return fmt.Appendf(nil, "/l/%x", lease) }

// send starts a call, and gives the member time to begin it.
func (s *lockStory) send(call func(context.Context) error) (answer <-chan error, hangUp func()) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	ended := make(chan error, 1)
	go func() { ended <- call(ctx) }()
	time.Sleep(200 * time.Millisecond)
	return ended, cancel
}

func (s *lockStory) lock(at *frontend, lease int64) (answer <-chan error, hangUp func()) {
	return s.send(func(ctx context.Context) error {
		return errOf(v3lockpb.NewLockClient(at.conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/l"), Lease: lease}))
	})
}

func (s *lockStory) take(lease int64) {
	answer, _ := s.lock(s.fast, lease)
	expect(s, "taking the lock", <-answer, nil)
}

func (s *lockStory) unlock(at *frontend, lease int64) (hangUp func()) {
	_, hangUp = s.send(func(ctx context.Context) error {
		return errOf(v3lockpb.NewLockClient(at.conn).Unlock(ctx, &v3lockpb.UnlockRequest{Key: lockKey(lease)}))
	})
	return hangUp
}

// place returns the revision that created the key of a lease, or 0, after all requests have had time to end.
func (s *lockStory) place(lease int64) int64 {
	time.Sleep(8 * time.Second)
	for _, kv := range must(s.fast.Range(s.Context(), &pb.RangeRequest{Key: lockKey(lease), RangeEnd: append(lockKey(lease), '.')})).Kvs {
		return kv.CreateRevision
	}
	return 0
}

func TestAbandonedRequestLeavesTheLockToItsRepetition(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.member.stalls.Store(true)
		_, hangUp := s.lock(s.slow, s.ben)
		hangUp()
		s.unlock(s.fast, s.ann)
		s.take(s.ben)
		expect(s, "ben's place", s.place(s.ben), 3)
	})
}

func TestAbandonedRepetitionLeavesTheLockToItsHolder(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		for range 2 {
			s.member.stalls.Store(true)
			_, hangUp := s.lock(s.slow, s.ann)
			hangUp()
			expect(s, "ann's place", s.place(s.ann), 2)
			s.take(s.ann)
		}
	})
}

func TestWaiterKeepsItsPlaceUntilItsLastRequestEnds(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}} {
		runLockStory(t, func(s *lockStory) {
			var hangUp [3]func()
			for i, at := range []*frontend{s.slow, s.fast, s.slow} {
				_, hangUp[i] = s.lock(at, s.ben)
			}
			for _, i := range order {
				expect(s, "ben's place", s.place(s.ben), 3)
				hangUp[i]()
			}
			expect(s, "ben's place in the end", s.place(s.ben), 0)
		})
	}
}

func TestLateUnlockLeavesTheNextHoldOfItsLease(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.member.stalls.Store(true)
		s.unlock(s.slow, s.ann)
		expect(s, "the member has stalled", s.member.stalls.Load(), false)
		s.unlock(s.fast, s.ann)
		s.take(s.ann)
		expect(s, "ann's place", s.place(s.ann), 4)
	})
}

func TestRepeatedRequestsOfALeader(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		ctx, name := s.Context(), []byte("/e")
		slow, fast := v3electionpb.NewElectionClient(s.slow.conn), v3electionpb.NewElectionClient(s.fast.conn)
		campaign := &v3electionpb.CampaignRequest{Name: name, Lease: s.ann, Value: []byte("first")}
		value := func() string { return string(must(fast.Leader(ctx, &v3electionpb.LeaderRequest{Name: name})).Kv.Value) }
		leader := must(fast.Campaign(ctx, campaign)).Leader
		expect(s, "the revision of the repeated campaign", must(slow.Campaign(ctx, campaign)).Leader.Rev, leader.Rev)

		s.member.stalls.Store(true)
		_, hangUp := s.send(func(ctx context.Context) error {
			return errOf(slow.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: leader, Value: []byte("late")}))
		})
		hangUp()
		must(fast.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: leader, Value: []byte("news")}))
		time.Sleep(8 * time.Second)
		expect(s, "after the late proclamation", value(), "news")
		must(fast.Campaign(ctx, campaign))
		expect(s, "after a campaign with another value", value(), "first")

		must(fast.Resign(ctx, &v3electionpb.ResignRequest{Leader: leader}))
		must(fast.Campaign(ctx, campaign))
		must(slow.Resign(ctx, &v3electionpb.ResignRequest{Leader: leader}))
		expect(s, "after the repeated resignation", value(), "first")
	})
}

// A member wakes up, reads the Unlock of an earlier hold, and learns a moment later that its client has hung up.
func TestUnlockFromBeforeAStallIsDropped(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.member.frozen.Store(true)
		time.Sleep(time.Second)
		hangUp := s.unlock(s.slow, s.ann)
		hangUp()
		expect(s, "ann's place", s.place(s.ann), 2)
		s.unlock(s.slow, s.ann)
		expect(s, "the keys right after an ordinary Unlock", s.fast.all(0), "")
	})
}

func TestWaiterThatIsSentAwayKeepsItsPlace(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.lock(s.slow, s.ben)
		s.member.outage.Set(sdk.OutageCutOff)
		time.Sleep(5 * time.Second)
		s.unlock(s.fast, s.ann)
		s.take(s.ben)
		expect(s, "ben's place", s.place(s.ben), 3)
	})
}

// hold takes the lock, and returns the answer.
func (s *lockStory) hold(at *frontend, lease int64) *v3lockpb.LockResponse {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	return must(v3lockpb.NewLockClient(at.conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/l"), Lease: lease}))
}

// The network delivers a copy of an Unlock when its lease has the lock again. The key of 0.5.0 shows that the copy is old.
func TestUnlockEndsOnlyItsOwnHold(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		old := string(lockKey(s.ben)) + "-hold-0123456789abcdef"
		for _, named := range [][]byte{[]byte(old), lockKey(s.ben)} {
			s.fast.put(old, "", s.ben)
			s.unlock(s.fast, s.ann)
			expect(s, "the key of a repetition", string(s.hold(s.slow, s.ben).Key), old)
			must(v3lockpb.NewLockClient(s.fast.conn).Unlock(s.Context(), &v3lockpb.UnlockRequest{Key: named}))
			expect(s, "the keys after Unlock", s.fast.all(0), "")
		}
		s.take(s.ben)
		must(v3lockpb.NewLockClient(s.slow.conn).Unlock(s.Context(), &v3lockpb.UnlockRequest{Key: []byte(old)}))
		expect(s, "the keys", s.fast.all(0), string(lockKey(s.ben))+"=@8/8/1*")
	})
}

func TestLockLeavesAKeyThatResemblesAHold(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		other := string(lockKey(s.ben)) + "-hold-/1"
		s.fast.put(other, "v", 0)
		s.lock(s.fast, s.ben)
		s.unlock(s.fast, s.ben)
		s.unlock(s.fast, s.ann)
		expect(s, "the keys", s.fast.all(0), other+"=v@3/3/1")
	})
}

func TestWaiterThatIsSentAwayLeavesUnlessItReturns(t *testing.T) {
	for _, outage := range []sdk.Outage{sdk.OutageCutOff, sdk.OutageStopping} {
		runLockStory(t, func(s *lockStory) {
			cat, dan := s.fast.grant(), s.fast.grant()
			for _, lease := range []int64{s.ben, cat, dan, dan} {
				s.lock(s.slow, lease)
			}
			s.member.outage.Set(outage)
			s.unlock(s.fast, s.ann)
			s.take(s.ben)
			if outage == sdk.OutageStopping {
				s.slow.stop()
			}
			s.member.outage.Set(sdk.NoOutage)
			expect(s, "the place of ben, who has returned", s.place(s.ben), 3)
			expect(s, "cat's place", s.place(cat), 0)
			expect(s, "the place of dan, who has asked twice", s.place(dan), 0)
		})
	}
}
