package backlog

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// replayingHost applies one transaction of its log each second, and serves from a time on.
type replayingHost struct {
	listHost
	start  time.Time
	serves time.Duration
}

func (h replayingHost) Status(context.Context) (sdk.Status, error) {
	zxid := min(int64(time.Since(h.start)/time.Second), int64(len(h.log)))
	return sdk.Status{Zxid: zxid, Last: zxid, Serving: time.Since(h.start) >= h.serves}, nil
}

func TestTheBacklogWaitsForAMemberThatIsBehind(t *testing.T) {
	for name, c := range map[string]struct {
		old, later   int // transactions before and after the login
		until        int64
		serves, wait time.Duration
	}{
		"it replays its log":         {old: 10, serves: 10 * time.Second, wait: 10 * time.Second},
		"it lags behind another":     {old: 10, until: 10, wait: 10 * time.Second},
		"it has no quorum":           {old: 10, serves: time.Hour, wait: 10*time.Second + quietTime},
		"it follows a busy ensemble": {old: 10, later: 100, serves: time.Hour, wait: 11 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			host := replayingHost{start: time.Now(), serves: c.serves}
			for i := range c.old + c.later {
				host.log = append(host.log, sdk.Transaction{
					Zxid: int64(i + 1), Time: host.start.UnixMilli() + int64(i-c.old), Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a"}},
				})
			}
			index, err := Survey(t.Context(), Config{Host: host, Until: c.until, Before: host.start})
			check(t, err)
			if got, waited := index.State().Msgs, time.Since(host.start); got != uint64(c.old) || waited != c.wait {
				t.Errorf("%s: the backlog has %d messages after %v", name, got, waited)
			}
		})
	}
}
