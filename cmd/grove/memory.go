package main

import (
	"log/slog"
	"os"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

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

// memoryMetrics compare the data of a node with the memory.
func memoryMetrics(node *core.Node, memory *memlimit.Watcher) []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	return []prometheus.Collector{
		gauge("grove_memory_limit_bytes", "Memory limit of this server; 0: none.",
			func() float64 { limit, _ := memory.Limit(); return float64(limit) }),
		gauge("grove_memory_data_bytes", "Memory that the data takes.",
			func() float64 { return float64(node.MemoryUse().Data) }),
		gauge("grove_memory_capacity_bytes", "Memory that the data may take, on this server and on every voter; 0: no limit.",
			func() float64 { return float64(node.MemoryUse().Capacity) }),
		gauge("grove_memory_full", "1 while this server accepts only deletes for lack of memory.",
			func() float64 { return truth(node.MemoryUse().Full) }),
	}
}
