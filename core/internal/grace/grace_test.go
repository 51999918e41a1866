package grace

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
)

type earlierLeader struct{}

func (earlierLeader) Call(context.Context, string, question.Name, []byte) ([]byte, error) {
	return nil, question.ErrUnknown
}

func TestEarlierLeaderHearsOfAllSessionsForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, reports, last := time.Now(), 0, time.Duration(0)
		k := &Keeper{
			ID: "n2", Tick: time.Second, MaxTimeout: 40 * time.Second, Peers: earlierLeader{}, LastCrowded: time.Now,
			Leader: func() string { return "n1" }, Members: func() int { return 3 },
			ReportAll: func(context.Context) { reports, last = reports+1, time.Since(began) },
		}
		followers := 1000 // so that the disruptions never end
		k.Followers = func() int { followers--; return followers }
		k.NoteDisruption()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		k.Run(ctx)
		if reports != 60 || last != Max {
			t.Errorf("%d reports, the last after %v", reports, last)
		}
	})
}
