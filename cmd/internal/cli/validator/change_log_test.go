package validator

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// A server has the zxids after 10 on disk, and those after 98 in memory. It pauses after each. The timeout is 10 s.
func TestReplayReadsMemoryUnlessToldAndWaitsWhileDataArrives(t *testing.T) {
	for _, c := range []struct {
		from  int64
		pause time.Duration
		count int
		err   string
	}{
		{from: -1, pause: time.Second, count: 2},
		{from: 10, pause: time.Second, count: 90},
		{from: 0, err: "use --from 10 or later"},
		{from: 10, pause: time.Minute, err: context.DeadlineExceeded.Error()},
	} {
		simtest.Run(t, func(t *testing.T) {
			ctx, cancel := timeout.With(networktest.Context(t), 10*time.Second)
			defer cancel()
			env := cli.NewEnv(nil, io.Discard, io.Discard)
			env.Admin.Address = networktest.ServeHTTP(t, func(w http.ResponseWriter, r *http.Request) {
				zxid, _ := strconv.Atoi(r.URL.Query().Get("from"))
				if r.URL.Path == "/status" {
					fmt.Fprint(w, `{"floor": 98, "disk_floor": 10, "zxid": 100}`)
					return
				} else if zxid < 10 {
					w.WriteHeader(http.StatusGone)
					return
				}
				for ; zxid < 100; zxid++ {
					fmt.Fprintf(w, "{\"zxid\": %d}\n", zxid+1)
					_ = http.NewResponseController(w).Flush()
					select {
					case <-time.After(c.pause):
					case <-r.Context().Done():
						return
					}
				}
			})
			log, err := fetchChangeLog(ctx, env, c.from)
			if len(log) != c.count || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Errorf("%+v: %d transactions, %v", c, len(log), err)
			}
		})
	}
}
