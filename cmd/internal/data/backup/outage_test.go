package backup

import (
	"context"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestLastBackupBeforeAnOutageStays(t *testing.T) {
	folder := DatedFolder{Dir: t.TempDir()}
	var left []string
	for _, day := range []int{1, 2, 25, 26, 27} {
		file := store(folder.File(night(day)), "a", 1)
		for _, name := range must(folder.List()) {
			must(0, os.Chtimes(folder.path(name), time.Time{}, time.Now().Add(dateOf(name).Sub(night(day)))))
		}
		must(folder.Prune(file, Retention{KeepFor: 36 * time.Hour}))
		left = append(left, days(folder))
	}
	if got := strings.Join(left, ", "); got != "1, 1 2, 2 25, 2 25 26, 26 27" {
		t.Errorf("the directory had the days %s", got)
	}
}

// A follow that still gets answers reports no progress while it, or its server, is behind.
func TestFollowThatLagsConfirmsNothing(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		var fault atomic.Value
		cfg := Following{Dir: t.TempDir(), Name: "a", Pause: 2 * time.Second, MaxSize: 1 << 30, Note: t.Logf}
		cfg.Connect = func(ctx context.Context, body func(Server) error) error {
			return s.connect(ctx, func(server Server) error {
				return body(func(ctx context.Context, r core.BackupRequest) (core.BackupReply, error) {
					if r.Do == Sync && fault.Load() == "no leader" {
						return core.BackupReply{}, context.DeadlineExceeded
					}
					reply, err := server(ctx, r)
					reply.More = reply.More || fault.Load() == "backlog"
					return reply, err
				})
			})
		}
		ctx, stop := context.WithCancel(t.Context())
		var following sync.WaitGroup
		defer following.Wait()
		defer stop()
		following.Go(func() { _ = Follow(ctx, cfg) }) // an early end shows as lag
		for _, state := range []string{"well", "backlog", "well", "no leader", "well"} {
			fault.Store(state)
			time.Sleep(2 * reportInterval)
			lag := time.Hour
			s.ContinuousBackups(func(_ string, at time.Time, _ bool) { lag = time.Since(at) })
			if (lag < 2*reportInterval) != (state == "well") {
				t.Errorf("%s: the lag is %v", state, lag)
			}
		}
	})
}
