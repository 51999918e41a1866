package session_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/session/lease"
	"github.com/grove-coordination/grove/sdk"
)

// laggingLog is the log of a member that can fall behind.
type laggingLog struct {
	lease.Log
	behind atomic.Bool
}

func (l *laggingLog) IsRecent() bool { return !l.behind.Load() }

func TestEarlyPingNeedsTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 12 * time.Second
		log, node := new(laggingLog), &slow{fakeNode: newFakeNode(), takes: time.Hour}
		s := session.NewServed(node, sdk.SessionInfo{ID: 7, Timeout: timeout}, 0, 1, session.DefaultWindow, nil)
		defer s.Close()
		s.SetLease(lease.NewRenewer(log, time.Second).Add(s, 7, timeout, time.Now()))
		for _, op := range []sdk.Op{{Kind: sdk.OpReconfig, Members: new(sdk.Reshape)}, {Kind: sdk.OpPing}} {
			if err := s.Submit(context.Background(), 1, &op); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(when string, replies int, admitted bool) {
			time.Sleep(timeout / 6)
			synctest.Wait()
			if n, ok := s.Poll(make([]sdk.Message, 2)), s.AdmitPing(); n != replies || ok != admitted {
				t.Errorf("%s: %d replies, and AdmitPing is %v", when, n, ok)
			}
		}
		log.behind.Store(true)
		expect("the member is behind", 0, false)
		log.behind.Store(false)
		expect("it has caught up", 1, true)
		expect("nobody has renewed the lease", 0, false)
	})
}

func TestNoEarlyPingBehindAStuckLog(t *testing.T) {
	s := session.NewServed(newFakeNode(), sdk.SessionInfo{ID: 7, Timeout: time.Minute}, 0, 1, session.DefaultWindow, nil)
	defer s.Close()
	if err := s.Submit(t.Context(), 1, new(set("/a", nil))); err != nil || s.Proposed() != 1 || s.AdmitPing() {
		t.Errorf("%v, %d writes in the log, and AdmitPing is %v", err, s.Proposed(), s.AdmitPing())
	}
}
