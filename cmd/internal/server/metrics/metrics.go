package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/server/timing"
	"github.com/grove-coordination/grove/cmd/internal/system/memlimit"
	"github.com/grove-coordination/grove/core"
)

// Metrics holds all metrics of one server.
type Metrics struct {
	// Registry has every metric. The admin port serves it.
	Registry *prometheus.Registry
	// Timings receives the durations that the core measures.
	Timings core.Timings
	// ZooKeeper receives what the ZooKeeper frontends count.
	ZooKeeper zookeeper.Metrics
	// Reloads receives the outcome of each reload.
	Reloads *Reloads
}

// New registers the metrics of the process, and those that the parts of a server update themselves.
func New() *Metrics {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return &Metrics{Registry: registry, Timings: timingMetrics(registry), ZooKeeper: connectionMetrics(registry), Reloads: newReloads(registry)}
}

// Observe registers the metrics that are read from the running server at each scrape. It must be called only once.
func (m *Metrics) Observe(node *core.Node, memory *memlimit.Watcher, commands zookeeper.AdminServer) {
	m.Registry.MustRegister(coreCollector{node}, gateCollector{node}, spaceCollector{node}, mntrCollector{commands, node})
	m.Registry.MustRegister(memoryMetrics(node, memory)...)
}

// timingMetrics registers the durations of log syncs, snapshots and elections.
func timingMetrics(registry prometheus.Registerer) core.Timings {
	sync := timing.New("fsynctime", "Milliseconds that a sync of the log to the disk took.")
	snapshot := timing.New("snapshottime", "Milliseconds that writing a snapshot took.")
	election := timing.New("election_time", "Milliseconds from the loss of a leader, or the start, until this server knew a leader.")
	registry.MustRegister(sync, snapshot, election)
	return core.Timings{Sync: sync.Observe, Snapshot: snapshot.Observe, Election: election.Observe}
}
