package server

import (
	"log/slog"
	"os"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/admission"
	"github.com/grove-coordination/grove/cmd/internal/system/memlimit"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk/budget"
)

// memoryBudget fits the parts of a server into its memory limit.
type memoryBudget struct {
	watcher   *memlimit.Watcher     // nil if there is no limit; its methods accept that
	clients   *budget.Budget        // the core's; nil until that is open
	admission *admission.Controller // etcd's port shares it, like clients
	log       *slog.Logger
}

// newMemoryBudget finds the server's memory limit and tells runtime the collector's limit. limit is the value of
// memory.limit. withNATS reserves a share for the NATS process.
func newMemoryBudget(limit int64, withNATS bool, runtime memlimit.Runtime, log *slog.Logger) memoryBudget {
	if limit == config.MemoryOff {
		return memoryBudget{log: log}
	}
	return memoryBudget{log: log, watcher: memlimit.New(memlimit.Config{
		Limit: limit, NATS: withNATS, Root: os.DirFS("/"), Runtime: runtime, Logger: log,
	})}
}

// fitCore limits the core's data, its log between snapshots and its change log to their shares of the memory.
func (m memoryBudget) fitCore(conf *core.Config) {
	conf.Memory, conf.PlanStreams, conf.SnapshotBytes = m.watcher.Budget, m.watcher.PlanStreams, m.watcher.SnapshotBytes()
	if limit, source := m.watcher.Limit(); limit > 0 {
		m.log.Info("the data has a limit", "capacity", m.watcher.Budget(0).Capacity, "limit", limit, "source", source)
	}
	if fitted := m.watcher.FitFeed(conf.Feed.Bytes); fitted < conf.Feed.Bytes {
		report := m.log.Info
		if conf.Feed.Bytes != feed.Default().Bytes { // the user chose the size
			report = m.log.Warn
		}
		report("the change log in memory is shorter than feed.max_bytes, to fit into the memory limit", "bytes", fitted)
		conf.Feed.Bytes = fitted
	}
}

// ofFeeds returns plugins.Spec.FeedMemory for a frontend that runs in its own process.
func (m memoryBudget) ofFeeds() int64 {
	limit, _ := m.watcher.Limit()
	return limit / memlimit.FeedShare
}
