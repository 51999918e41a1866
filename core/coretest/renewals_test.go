package coretest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// openScript starts three members with the default timeouts, on virtual time.
func openScript(t *testing.T, tune ...func(*core.Config)) *script {
	c := Open(t, *first, 3, tune...)
	must(t, c.Serve(t.Context()))
	time.Sleep(time.Second)
	return &script{Cluster: c, t: t, rand: rand.New(rand.NewPCG(*first, 0)), voters: c.Running()}
}

func sessionAt(s *script, member int, login sdk.Login) sdk.Session {
	session, err := s.Node(member).Open(s.t.Context(), login)
	must(s.t, err)
	return session
}

func mustCall(t *testing.T, session sdk.Session, op sdk.Op) sdk.Result {
	t.Helper()
	replies := exchange(t.Context(), session, []sdk.Op{op})
	if len(replies) == 0 || replies[0].Code != sdk.OK {
		t.Fatalf("%v %s: %v", op.Kind, op.Path, replies)
	}
	return replies[0].Result
}

func grantLease(t *testing.T, session sdk.Session, ttl time.Duration) int64 {
	return mustCall(t, session, sdk.Op{Kind: sdk.OpGrantLease, TTL: ttl.Milliseconds()}).Attributes.Lease
}

// The partition begins when the renewals are due. Some renewals need a new session.
func TestPartitionedMemberRefusesRenewalsInTime(t *testing.T) {
	for _, test := range []struct {
		ttl   time.Duration
		leads bool
	}{{5 * time.Second, false}, {8 * time.Second, false}, {8 * time.Second, true}} {
		t.Run(fmt.Sprint(test.ttl, " leader=", test.leads), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openScript(t)
				defer s.Close()
				member, limit := s.leaderOr(0), test.ttl/3+heartbeat+100*time.Millisecond // a leader steps down first
				if !test.leads {
					member, limit = s.others(member)[0], limit-heartbeat
				}
				login := sdk.Login{Timeout: 30 * time.Second}
				renewer, bystander := sessionAt(s, member, login), sessionAt(s, member, login)
				grantLease(t, renewer, time.Hour)
				renewal := sdk.Op{Kind: sdk.OpRenewLease, Lease: grantLease(t, renewer, test.ttl)}
				time.Sleep(test.ttl / 3)

				s.separate(s.Cut, member)
				began := time.Now()
				var opening sync.WaitGroup
				for _, after := range []time.Duration{0, test.ttl / 3} {
					opening.Go(func() {
						time.Sleep(after)
						_, err := s.Node(member).Open(t.Context(), login)
						if !errors.Is(err, sdk.ErrNotServing) {
							t.Errorf("a new session: %v", err)
						}
					})
				}
				opening.Go(func() {
					err := s.Node(member).Sync(t.Context())
					if !errors.Is(err, sdk.ErrNotServing) {
						t.Errorf("the linearizable read of a login: %v", err)
					}
				})
				replies := exchange(t.Context(), renewer, []sdk.Op{renewal})
				opening.Wait()
				if len(replies) > 0 || time.Since(began) > limit {
					t.Errorf("the member held the renewals for %v, want at most %v: %v", time.Since(began), limit, replies)
				}
				mustCall(t, sessionAt(s, s.others(member)[0], login), renewal)
				must(t, bystander.Submit(t.Context(), 1, &sdk.Op{Kind: sdk.OpExists, Path: "/"}))
				s.Heal()
			})
		})
	}
}

func TestRenewalsWaitThroughAnElection(t *testing.T) {
	for name, fault := range map[string]func(s *script, leader int){
		"crash":     func(s *script, leader int) { s.Crash(leader) },
		"partition": func(s *script, leader int) { s.separate(s.Cut, leader) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openScript(t)
				defer s.Close()
				leader := s.leaderOr(0)
				renewer := sessionAt(s, s.others(leader)[0], sdk.Login{Timeout: 30 * time.Second})
				renewal := sdk.Op{Kind: sdk.OpRenewLease, Lease: grantLease(t, renewer, 5*time.Second)}
				fault(s, leader)
				mustCall(t, renewer, renewal)
				s.Heal()
			})
		})
	}
}
