package etcd_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// This file runs on the virtual time of testing/synctest.

func TestEveryHoldOfALeaseHasEtcdsKey(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		for _, at := range []*frontend{s.fast, s.slow} {
			s.unlock(at, s.ann)
			expect(s, "the key", string(s.hold(at, s.ann).Key), string(lockKey(s.ann)))
		}
	})
}

func TestRepetitionOfAHolderChangesNothing(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		campaign := &v3electionpb.CampaignRequest{Name: []byte("/e"), Lease: s.ann, Value: []byte("ann")}
		elections := v3electionpb.NewElectionClient(s.fast.conn)
		leader := must(elections.Campaign(s.Context(), campaign)).Leader
		for range 3 { // at odd and even versions
			before := s.fast.all(0)
			for _, at := range []*frontend{s.slow, s.fast} {
				s.hold(at, s.ann)
				must(v3electionpb.NewElectionClient(at.conn).Campaign(s.Context(), campaign))
			}
			expect(s, "the keys", s.fast.all(0), before)
			s.fast.put(string(lockKey(s.ann)), "a note of the holder", s.ann)
			must(elections.Proclaim(s.Context(), &v3electionpb.ProclaimRequest{Leader: leader, Value: campaign.Value}))
		}
	})
}

func TestRepetitionNeedsOnlyThePermissionsForLocks(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/etcd/team"})
		worker := s.user("worker", "/etcd/team", sdk.PermCreate|sdk.PermRead|sdk.PermDelete)
		locks := v3lockpb.NewLockClient(s.conn)
		lock := func(ctx context.Context, lease int64) error {
			return errOf(locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/team/l"), Lease: lease}))
		}
		wait := func() (hangUp func()) {
			ctx, cancel := context.WithCancel(worker)
			go func() { _ = lock(ctx, 2) }()
			time.Sleep(time.Second)
			return cancel
		}
		place := func() int64 {
			time.Sleep(3 * time.Second)
			for _, kv := range must(s.Range(worker, &pb.RangeRequest{Key: []byte("/team/l/2")})).Kvs {
				return kv.CreateRevision
			}
			return 0
		}
		must(s.LeaseGrant(worker, &pb.LeaseGrantRequest{ID: 1, TTL: 600}))
		must(s.LeaseGrant(worker, &pb.LeaseGrantRequest{ID: 2, TTL: 600}))
		expect(t, "the first request", lock(worker, 1), nil)
		expect(t, "its repetition", lock(worker, 1), nil)

		endFirst, endSecond := wait(), wait()
		endFirst()
		expect(t, "the place while the repetition waits", place(), 3)
		endSecond()
		expect(t, "the place after both requests", place(), 0)

		defer wait()()
		must(locks.Unlock(worker, &v3lockpb.UnlockRequest{Key: []byte("/team/l/1")}))
		expect(t, "a repetition in its turn", lock(worker, 2), nil)
	})
}

func TestRepetitionUnderARuleAgainstUpdates(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		installRule(s.T, s.member.Node, "set")
		_, hangUp := s.lock(s.slow, s.ben)
		answer, _ := s.lock(s.fast, s.ben)
		hangUp()
		expect(s, "ben's new place", s.place(s.ben), 5)
		s.unlock(s.fast, s.ann)
		expect(s, "the answer", <-answer, nil)
		s.take(s.ben)
	})
}

// sendBenAway lets ben's turn come while the member is cut off. It withdraws ben's key six seconds after the call.
func (s *lockStory) sendBenAway() {
	s.lock(s.slow, s.ben)
	s.member.outage.Set(sdk.OutageCutOff)
	time.Sleep(time.Second)
	s.unlock(s.fast, s.ann)
	s.member.outage.Set(sdk.NoOutage)
}

func TestWaiterThatIsSentAwayLeavesInItsTurn(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.take(s.ann)
		s.sendBenAway()
		expect(s, "ben's place", s.place(s.ben), 0)
	})
}

func TestLateWithdrawalOfAWaiterLeavesTheWinner(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		_, hangUp := s.lock(s.slow, s.ben)
		s.member.stalls.Store(true)
		hangUp()
		time.Sleep(time.Second)
		expect(s, "the member has stalled", s.member.stalls.Load(), false)
		s.unlock(s.fast, s.ann)
		s.take(s.ben)
		expect(s, "ben's place", s.place(s.ben), 3)
	})
}

func TestLateWithdrawalInItsTurnLeavesTheWinner(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.sendBenAway()
		time.Sleep(5900 * time.Millisecond)
		s.member.lags.Store(true)
		time.Sleep(time.Second)
		expect(s, "the member has stalled", s.member.lags.Load(), false)
		s.take(s.ben)
		expect(s, "ben's place", s.place(s.ben), 3)
	})
}

// repeatOtherLocks lets ann take some other locks, and repeat each request.
func (s *lockStory) repeatOtherLocks(count int) {
	for i := range 2 * count {
		must(v3lockpb.NewLockClient(s.fast.conn).Lock(s.Context(), &v3lockpb.LockRequest{Name: fmt.Append(nil, "/other", i/2), Lease: s.ann}))
	}
}

func TestWaiterLeavesAfterRepetitionsAtOtherLocks(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.sendBenAway()
		s.repeatOtherLocks(32)
		expect(s, "ben's place", s.place(s.ben), 0)
	})
}

func TestWinnerOutlastsMoreRepetitionsThanTheRootLists(t *testing.T) {
	runLockStory(t, func(s *lockStory) {
		s.sendBenAway()
		s.take(s.ben)
		s.repeatOtherLocks(40)
		expect(s, "ben's place", s.place(s.ben), 3)
	})
}

// The frontend withdraws the key for a client that may not write, and compares the key ahead, which is in a space.
func TestWaiterOutsideASpaceLeavesBehindAKeyInTheSpace(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/etcd/l/team"})
		s.putAs(s.user("worker", "/etcd/l/team", sdk.PermAll), "/l/team/1")
		worker := s.token("worker", &access.Limit{Grants: grantsOn("/etcd", sdk.PermCreate|sdk.PermRead|sdk.PermDelete)})
		must(s.LeaseGrant(worker, &pb.LeaseGrantRequest{ID: 2, TTL: 600}))
		waiters := func() int64 {
			time.Sleep(3 * time.Second)
			return must(s.Range(worker, &pb.RangeRequest{Key: []byte("/l/2")})).Count
		}
		wait := func() (hangUp func()) {
			ctx, cancel := context.WithCancel(worker)
			go func() {
				_, _ = v3lockpb.NewLockClient(s.conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/l"), Lease: 2})
			}()
			time.Sleep(time.Second)
			return cancel
		}
		endFirst, endSecond := wait(), wait()
		endFirst()
		expect(t, "the waiters during the repetition", waiters(), 1)
		endSecond()
		expect(t, "the waiters after both requests", waiters(), 0)

		put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("/public")}}}
		probe := &pb.TxnRequest{Success: []*pb.RequestOp{put}}
		must(s.Txn(t.Context(), probe))
		probe.Compare = []*pb.Compare{{Key: []byte("/l/team/1"), Target: pb.Compare_CREATE}}
		expect(t, "a client without a login may compare that key", errOf(s.Txn(t.Context(), probe)) == nil, false)
	})
}
