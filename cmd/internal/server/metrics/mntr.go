package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
)

// mntrCollector exports numbers that the four-letter word mntr reports too.
type mntrCollector struct {
	commands zookeeper.AdminServer
	host     sdk.Host
}

// mntrMetrics lists these numbers by their names in mntr, without the prefix zk_.
var mntrMetrics = []struct {
	name string
	kind prometheus.ValueType
	help string
}{
	{"min_latency", prometheus.GaugeValue, "Shortest time from a request to its reply, in milliseconds."},
	{"avg_latency", prometheus.GaugeValue, "Mean time from a request to its reply, in milliseconds."},
	{"max_latency", prometheus.GaugeValue, "Longest time from a request to its reply, in milliseconds."},
	{"outstanding_requests", prometheus.GaugeValue, "Requests that wait for their replies."},
	{"ephemerals_count", prometheus.GaugeValue, "Ephemeral nodes in the tree."},
	{"approximate_data_size", prometheus.GaugeValue, "Bytes of paths and data in the tree."},
	{"local_sessions", prometheus.GaugeValue, "0: all sessions are global."},
	{"uptime", prometheus.GaugeValue, "Milliseconds since the server started."},
	{"open_file_descriptor_count", prometheus.GaugeValue, "Open file descriptors."},
	{"max_file_descriptor_count", prometheus.GaugeValue, "Limit for open file descriptors."},
	{"quorum_size", prometheus.GaugeValue, "Members with a vote, in a cluster."},
	{"learners", prometheus.GaugeValue, "Members that follow this leader."},
	{"synced_followers", prometheus.GaugeValue, "Members with a vote that follow this leader."},
	{"synced_observers", prometheus.GaugeValue, "Observers that follow this leader."},
	{"auth_failed_count", prometheus.GaugeValue, "Failed SASL logins."},
	{"large_requests_rejected", prometheus.CounterValue, "Requests over the limit for frames."},
	{"sessionless_connections_expired", prometheus.CounterValue, "Connections closed because no handshake came."},
	{"connection_drop_count", prometheus.CounterValue, "Connections closed because the client did not read or sent what nobody can read."},
}

// Describe implements prometheus.Collector.
func (m mntrCollector) Describe(out chan<- *prometheus.Desc) {
	for _, n := range mntrMetrics {
		out <- prometheus.NewDesc(n.name, n.help, nil, nil)
	}
}

// Collect implements prometheus.Collector. While the server does not serve clients, it has none of these numbers.
func (m mntrCollector) Collect(out chan<- prometheus.Metric) {
	numbers := m.commands.Numbers(context.Background(), m.host)
	for _, n := range mntrMetrics {
		if value, ok := numbers[n.name]; ok {
			out <- prometheus.MustNewConstMetric(prometheus.NewDesc(n.name, n.help, nil, nil), n.kind, value)
		}
	}
}
