package server

import (
	"log/slog"
	"os"
	"strconv"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/memlimit"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/plugins"
)

// watchMemory finds the memory limit of the server, and keeps the garbage collector within it. Without a limit it
// returns nil.
func watchMemory(c config.Config, log *slog.Logger) *memlimit.Watcher {
	if c.MemoryLimit == config.MemoryOff {
		return nil
	}
	return memlimit.New(memlimit.Config{
		Limit: c.MemoryLimit, NATS: c.NATS.Enabled, Root: os.DirFS("/"), Runtime: memlimit.Process{}, Logger: log,
	})
}

// fitNode fits the configuration of the node to the memory limit.
func fitNode(conf *core.Config, memory *memlimit.Watcher) {
	conf.Memory, conf.SnapshotBytes = memory.Budget, memory.SnapshotBytes()
	limit, source := memory.Limit()
	if limit > 0 {
		conf.Logger.Info("the data has a limit", "capacity", memory.Budget(0).Capacity, "limit", limit, "source", source)
	}
	if fitted := memory.FitFeed(conf.Feed.Bytes); fitted < conf.Feed.Bytes {
		say := conf.Logger.Info
		if conf.Feed.Bytes != feed.Default().Bytes { // the user has chosen it
			say = conf.Logger.Warn
		}
		say("the change log is shorter than feed.max_bytes, to fit into the memory limit", "bytes", fitted)
		conf.Feed.Bytes = fitted
	}
}

// fitNATS tells the NATS process its share of the memory. It is the first of the plugins.
func fitNATS(c config.Config, specs []plugins.Spec, memory *memlimit.Watcher) {
	if limit := memory.NATSLimit(); c.NATS.Enabled && limit > 0 {
		specs[0].Args = append(specs[0].Args, "--memory", strconv.FormatInt(limit, 10))
	}
}
