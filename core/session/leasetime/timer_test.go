package leasetime

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// leader is a state with a Timer, and a log that the test applies when it likes.
type leader struct {
	*testing.T
	machine *fsm.Machine
	timer   Timer
	term    uint64
	session int64
	seq     uint64
	code    sdk.Code  // of the last write
	log     []txn.Txn // proposed and not applied
	full    bool      // the log takes nothing
	records int       // that the timer has proposed
}

func tell(t *testing.T, story func(*leader)) {
	synctest.Test(t, func(t *testing.T) {
		l := &leader{T: t, machine: fsm.New(feed.Limits{}), term: 1}
		l.timer.Now = time.Now
		l.timer.Propose = func(_ uint64, record txn.Txn) error {
			if l.full {
				return errors.New("the log is full")
			}
			l.log, l.records = append(l.log, record), l.records+1
			return nil
		}
		l.machine.Observe(l, l)
		l.apply(txn.Txn{Kind: txn.Raise, Level: feature.Floor}, txn.Txn{Kind: txn.Open, Timeout: 1000, Password: make([]byte, 16)})
		l.timer.Start(l.term, &l.machine.State)
		story(l)
	})
}

func (l *leader) Opened(_ *txn.Txn, id int64, _ *sessiontable.Registration) { l.session = id }
func (l *leader) Changed(e *tree.Effect)                                    { l.timer.Changed(&l.machine.State, e) }
func (l *leader) Written(_ *txn.Txn, reply sdk.Message)                     { l.code = reply.Code }
func (l *leader) Skipped(*txn.Txn)                                          { l.Fatal("a write was skipped") }
func (l *leader) Ending(int64, bool)                                        {}
func (l *leader) Awaits(*txn.Txn) bool                                      { return true }

func (l *leader) Notify(n fsm.Notice) error {
	if n.Kind == fsm.LapseApplied {
		l.timer.Applied()
	}
	return nil
}

func (l *leader) apply(records ...txn.Txn) {
	now := time.Now().UnixMilli()
	if err := l.machine.Apply(&batch.Entry{Term: l.term, Time: now}, append(records, txn.Txn{Kind: txn.Clock, Steady: now})); err != nil {
		l.Fatal(err)
	}
}

func (l *leader) commit() {
	if log := l.log; len(log) > 0 {
		l.log = nil
		l.apply(log...)
	}
}

func (l *leader) write(op sdk.Op) sdk.Code {
	l.apply(txn.Txn{Kind: txn.Write, Session: l.session, Seq: l.seq, Op: op})
	l.seq++
	return l.code
}

func (l *leader) grant(id int64, ttl time.Duration) {
	if code := l.write(sdk.Op{Kind: sdk.OpGrantLease, Lease: id, TTL: ttl.Milliseconds()}); code != sdk.OK {
		l.Fatalf("grant %d: %v", id, code)
	}
}

func (l *leader) ask(id int64, renew bool, who ...sdk.Identity) (renewal, bool) {
	answer, err := l.timer.Answer(l.term, &l.machine.State, appendRequest(nil, who, id, renew))
	if err != nil {
		l.Fatal(err)
	}
	return renewalAt(answer, 0)
}

// renew renews a lease as a session does, and says how.
func (l *leader) renew(id int64) string {
	if _, renewed := l.ask(id, true); renewed {
		return "in memory"
	}
	if l.commit(); l.write(sdk.Op{Kind: sdk.OpRenewLease, Lease: id}) == sdk.OK {
		return "in the log"
	}
	return "not at all"
}

func (l *leader) mustRenew(id int64, want string) {
	l.Helper()
	if got := l.renew(id); got != want {
		l.Errorf("lease %d is renewed %s, and not %s", id, got, want)
	}
}

// stall lets time pass in which nothing is committed.
func (l *leader) stall(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); l.timer.Decide() {
		time.Sleep(250 * time.Millisecond)
	}
}

func (l *leader) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); l.commit() {
		l.stall(1)
	}
}

// elect drops what is not committed, and begins the next term after a time.
func (l *leader) elect(after time.Duration) {
	l.timer.Stop()
	time.Sleep(after)
	l.term, l.log = l.term+1, nil
	l.timer.Start(l.term, &l.machine.State)
}

func (l *leader) has(id int64) bool {
	_, exists := l.machine.Tree.Stat(sdk.LeasesRoot + "/" + strconv.FormatInt(id, 10))
	return exists
}

// mustEnd checks that a lease lasts for a time, and ends at most so much later.
func (l *leader) mustEnd(id int64, after, late time.Duration) {
	l.Helper()
	if l.pass(after); !l.has(id) {
		l.Errorf("lease %d ends within %v", id, after)
	}
	if l.pass(late + 250*time.Millisecond); l.has(id) {
		l.Errorf("lease %d lasts for more than %v", id, after+late)
	}
}

func TestRenewalsWriteNothing(t *testing.T) {
	tell(t, func(l *leader) {
		l.grant(1, 10*time.Second)
		for range 100 {
			l.pass(9 * time.Second)
			l.mustRenew(1, "in memory")
		}
		if l.pass(3 * time.Second); l.records > 0 {
			l.Errorf("the leader has proposed %d records", l.records)
		}
		if r, _ := l.ask(1, false); r.age != 3000 || r.wall != time.Now().UnixMilli()-3000 {
			l.Errorf("the last renewal was 3 s ago, and the leader says %+v", r)
		}
		l.mustEnd(1, 7*time.Second, 0)
	})
}

func TestRenewalNeedsTheRight(t *testing.T) {
	tell(t, func(l *leader) {
		owner := sdk.Identity{Scheme: "digest", ID: "ann:x"}
		l.write(sdk.Op{Kind: sdk.OpGrantLease, Lease: 1, TTL: 2000, ACL: []sdk.ACL{{Perms: sdk.PermWrite, Identity: owner}}})
		l.pass(time.Second)
		if _, renewed := l.ask(1, true, owner); !renewed {
			l.Error("the owner cannot renew")
		}
		l.pass(time.Second)
		l.mustRenew(1, "not at all")
		l.mustEnd(1, time.Second, 0)
	})
}

func TestDecisionsAndRenewalsHaveOneOrder(t *testing.T) {
	tell(t, func(l *leader) {
		l.grant(1, time.Second)
		l.stall(2 * time.Second)
		l.mustRenew(1, "not at all")

		l.grant(2, time.Second)
		l.stall(2 * time.Second)
		l.write(sdk.Op{Kind: sdk.OpRenewLease, Lease: 2}) // it was in the log before the decision
		l.commit()
		l.mustRenew(2, "in memory")

		l.stall(2 * time.Second)
		l.write(sdk.Op{Kind: sdk.OpRevokeLease, Lease: 2})
		l.grant(2, time.Second) // another lease with the same id
		l.mustEnd(2, time.Second, 0)

		l.grant(3, time.Second)
		l.full = true
		l.pass(2 * time.Second)
		l.full = false
		l.mustEnd(3, 0, 0)
	})
}

func TestNobodyLosesTimeWithoutALeader(t *testing.T) {
	tell(t, func(l *leader) {
		l.grant(1, time.Minute)
		l.pass(50 * time.Second)
		l.elect(time.Hour)
		l.pass(30 * time.Second)
		time.Sleep(time.Hour) // the leader's process stands still
		l.mustEnd(1, 29*time.Second, time.Second)
	})
}

func TestElectionsDoNotKeepLongLeasesAlive(t *testing.T) {
	tell(t, func(l *leader) {
		l.grant(1, time.Hour)
		l.grant(2, time.Hour)
		for range 5 {
			l.pass(10 * time.Minute)
			l.elect(time.Hour)
		}
		l.mustRenew(2, "in the log")
		l.mustRenew(2, "in memory")
		l.elect(0)
		l.mustEnd(1, 10*time.Minute, 5*time.Minute) // each election has lost less than a minute
		l.mustEnd(2, 45*time.Minute-time.Second, time.Second)
	})
}

// The leader changes every 15 s. Only the lease 2 is renewed, and as late as possible.
func TestFrequentElectionsEndOnlyAbandonedLeases(t *testing.T) {
	tell(t, func(l *leader) {
		l.grant(1, 2*time.Minute)
		l.grant(2, 31*time.Second)
		for term := 1; term <= 16; term++ {
			l.pass(15 * time.Second)
			if term%2 == 0 && l.renew(2) == "not at all" || term <= 8 && !l.has(1) {
				l.Fatalf("a lease has ended early, in the term %d", term)
			}
			l.elect(time.Second)
		}
		if l.has(1) {
			l.Error("the abandoned lease has lasted for twice its time")
		}
	})
}

// The renewal comes while the note is on its way, and the next leader follows at once.
func TestNoteDoesNotShortenALaterRenewal(t *testing.T) {
	tell(t, func(l *leader) {
		l.grant(1, 10*time.Minute)
		l.stall(6 * time.Minute)
		l.mustRenew(1, "in the log")
		l.elect(0)
		l.mustEnd(1, 10*time.Minute, 0)
	})
}

func TestManyLeasesEndWithoutAPause(t *testing.T) {
	tell(t, func(l *leader) {
		for id := range int64(3 * maxDecisions) {
			l.grant(id+1, time.Second)
		}
		l.stall(1250 * time.Millisecond)
		for len(l.log) > 0 {
			l.commit()
			l.timer.Decide()
		}
		if left := l.machine.Tree.Timed(); left > 0 || l.records != 3 || len(l.timer.leases)+len(l.timer.queue) > 0 {
			l.Errorf("after %d records the tree has %d leases, and the timer %d", l.records, left, len(l.timer.leases))
		}
	})
}

func TestDamagedQuestionsAreRefused(t *testing.T) {
	tell(t, func(l *leader) {
		question := appendRequest(nil, []sdk.Identity{sdk.Super}, 1, true)
		for end := 1; end < len(question); end++ {
			if _, err := l.timer.Answer(l.term, &l.machine.State, question[:end]); !errors.Is(err, errQuestion) {
				l.Errorf("%d bytes: %v", end, err)
			}
		}
	})
}

// A copy of another store holds two leases of 10 s, and then gives each the 3 s that it has left there.
func TestLeaseEndsWhenACopySays(t *testing.T) {
	tell(t, func(l *leader) {
		setEnd := func(left time.Duration) {
			for id := range int64(2) {
				if code := l.write(sdk.Op{Kind: sdk.OpSetLeaseEnd, Lease: 1 + id, TTL: left.Milliseconds()}); code != sdk.OK {
					l.Fatal(code)
				}
			}
		}
		want := func(when string, first, second bool) {
			for id, wanted := range []bool{first, second} {
				if _, lives := l.ask(int64(1+id), false); lives != wanted {
					l.Fatalf("%s, lease %d lives: %v", when, 1+id, lives)
				}
			}
		}
		l.grant(1, 10*time.Second)
		l.grant(2, 10*time.Second)
		setEnd(2 * time.Hour)
		l.pass(10 * time.Minute)
		l.elect(time.Second)
		l.pass(10 * time.Minute)
		want("while both are held", true, true)

		l.mustRenew(2, "in the log")
		l.mustRenew(2, "in memory")
		setEnd(3 * time.Second)
		l.write(sdk.Op{Kind: sdk.OpSetLeaseEnd, Lease: 2, TTL: 3000}) // the copy repeats that request
		l.pass(2 * time.Second)
		want("after 2 s", true, true)
		l.pass(7 * time.Second)
		want("within the time that the renewal has promised", false, true)
		l.pass(2 * time.Second)
		want("after that time", false, false)
	})
}
