package publisher

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// fakeLeader is a host that only reports the zxid of a leader.
type fakeLeader struct {
	sdk.UnimplementedHost
	zxid atomic.Int64
}

func (l *fakeLeader) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Role: sdk.RoleLeader, Serving: true, Zxid: l.zxid.Load()}, nil
}

// A follower has published transaction 6 just before the leader learns of its commit. That is the same history. A stream
// that stays ahead has another one.
func TestLeaderMayLagBehindTheStreamForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := new(fakeLeader)
		leader.zxid.Store(5)
		time.AfterFunc(10*time.Millisecond, func() { leader.zxid.Store(6) })
		if err := checkHistory(t.Context(), leader, 6); err != nil {
			t.Error(err)
		}
		if checkHistory(t.Context(), leader, 7) == nil {
			t.Error("a stream that stays ahead of the leader is accepted")
		}
	})
}
