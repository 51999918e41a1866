package metrics

import (
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/server/timing"
	"github.com/grove-coordination/grove/core"
)

// Counters returns a function that reads the numbers from which the console computes its rates.
func (m *Metrics) Counters(node *core.Node) func() http.Counters {
	started := time.Now()
	return func() http.Counters {
		counts := node.Counts()
		return http.Counters{
			Started: started.UnixMilli(), Uptime: time.Since(started).Milliseconds(), Writes: counts.Writes, Reads: counts.Reads,
			ReadLatency: latencyOf(m.ZooKeeper.Reads), WriteLatency: latencyOf(m.ZooKeeper.Writes),
		}
	}
}

// latencyOf returns the totals of a summary that connectionMetrics has made.
func latencyOf(summary any) http.Latency {
	count, sum := summary.(*timing.Summary).Totals()
	return http.Latency{Count: count, Micros: sum.Microseconds()}
}
