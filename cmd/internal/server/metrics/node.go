package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/timing"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// A metric with the meaning of one of Apache ZooKeeper's has its name, so that dashboards keep working. The names of the
// others begin with grove_.

// connectionMetrics are those the ZooKeeper frontends count themselves.
func connectionMetrics(registry prometheus.Registerer) zookeeper.Metrics {
	connections := prometheus.NewGauge(prometheus.GaugeOpts{Name: "num_alive_connections", Help: "Open client connections."})
	received := prometheus.NewCounter(prometheus.CounterOpts{Name: "packets_received", Help: "Requests received."})
	sent := prometheus.NewCounter(prometheus.CounterOpts{Name: "packets_sent", Help: "Replies and watch events sent."})
	refused := prometheus.NewCounter(prometheus.CounterOpts{Name: "connection_rejected", Help: "Connections closed because of a limit for connections."})
	malformed := prometheus.NewCounter(prometheus.CounterOpts{Name: "grove_connections_malformed_total", Help: "Connections closed because a request was too long or could not be decoded."})
	slow := prometheus.NewCounter(prometheus.CounterOpts{Name: "grove_connections_slow_total", Help: "Connections closed because the client did not read, or had too many watches."})
	latency := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "grove_request_seconds", Help: "Time from the arrival of a request to its reply, for a sample of the requests.",
		Buckets: prometheus.ExponentialBuckets(50e-6, 2, 16),
	})
	reads := timing.New("readlatency", "Milliseconds from the arrival of a request that writes nothing to its reply.")
	writes := timing.New("updatelatency", "Milliseconds from the arrival of a request that writes to its reply.")
	registry.MustRegister(connections, received, sent, refused, malformed, slow, latency, reads, writes)
	return zookeeper.Metrics{
		Connections: connections, Received: received, Sent: sent,
		Refused: refused, Malformed: malformed, Slow: slow, Latency: latency, Reads: reads, Writes: writes,
	}
}

// nodeMetrics reads the numbers of the node whenever Prometheus asks for them.
type nodeMetrics struct{ node *core.Node }

// metric is one number of the node.
type metric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(sdk.Status, core.Counts) float64
}

func gauge(name, help string, value func(sdk.Status, core.Counts) float64) metric {
	return metric{prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value}
}

func counter(name, help string, value func(sdk.Status, core.Counts) float64) metric {
	return metric{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, value}
}

var nodeNumbers = []metric{
	gauge("znode_count", "Nodes in the tree.", func(s sdk.Status, _ core.Counts) float64 { return float64(s.Nodes) }),
	gauge("watch_count", "Watches on this server.", func(s sdk.Status, _ core.Counts) float64 { return float64(s.Watches) }),
	gauge("global_sessions", "Sessions in the cluster.", func(s sdk.Status, _ core.Counts) float64 { return float64(s.Sessions) }),
	gauge("grove_sessions_served", "Sessions of this server.", func(_ sdk.Status, c core.Counts) float64 { return float64(c.Served) }),
	gauge("grove_zxid", "Last transaction that this server applied.", func(s sdk.Status, _ core.Counts) float64 { return float64(s.Zxid) }),
	gauge("grove_feed_floor", "The change log has only changes after this zxid.", func(s sdk.Status, _ core.Counts) float64 { return float64(s.Floor) }),
	gauge("grove_term", "Term of the leader, which grows with every election.", func(s sdk.Status, _ core.Counts) float64 { return float64(s.Term) }),
	gauge("grove_leading", "1 on the leader.", func(s sdk.Status, _ core.Counts) float64 { return truth(s.Role == sdk.RoleLeader) }),
	gauge("grove_serving", "1 while this server serves clients.", func(s sdk.Status, _ core.Counts) float64 { return truth(s.Serving) }),
	counter("grove_writes_total", "Writes that this server applied, whichever server received them.", func(_ sdk.Status, c core.Counts) float64 { return float64(c.Writes) }),
	counter("grove_reads_total", "Reads that this server answered.", func(_ sdk.Status, c core.Counts) float64 { return float64(c.Reads) }),
	counter("grove_events_total", "Watch events for clients of this server.", func(_ sdk.Status, c core.Counts) float64 { return float64(c.Events) }),
	counter("stale_sessions_expired", "Sessions that expired.", func(_ sdk.Status, c core.Counts) float64 { return float64(c.Expired) }),
	counter("grove_swept_total", "Containers, nodes with a time to live and unused validator modules that the cluster deleted.", func(_ sdk.Status, c core.Counts) float64 { return float64(c.Swept) }),
	counter("grove_soft_quota_passed_total", "Writes beyond a quota that is not enforced.", func(_ sdk.Status, c core.Counts) float64 {
		return float64(c.SoftQuotas)
	}),
	gauge("grove_learners", "On the leader, the members that follow it; 0 on the others.", func(s sdk.Status, _ core.Counts) float64 { return float64(len(s.Learners)) }),
}

var troubleMetric = prometheus.NewDesc("grove_trouble", "1 while this state keeps the server from serving clients.", []string{"state"}, nil)

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Describe implements prometheus.Collector.
func (m nodeMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, n := range nodeNumbers {
		out <- n.desc
	}
	out <- troubleMetric
	describeRules(out)
}

// Collect implements prometheus.Collector.
func (m nodeMetrics) Collect(out chan<- prometheus.Metric) {
	status, _ := m.node.Status(context.Background()) // a node's own status never fails
	counts := m.node.Counts()
	for _, n := range nodeNumbers {
		out <- prometheus.MustNewConstMetric(n.desc, n.kind, n.value(status, counts))
	}
	now := m.node.Trouble()
	for _, t := range replica.Troubles() {
		out <- prometheus.MustNewConstMetric(troubleMetric, prometheus.GaugeValue, truth(t == now), string(t))
	}
	collectRules(m.node.Rules(), out)
}
