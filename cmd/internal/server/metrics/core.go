package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// coreCollector reads the core's numbers at each scrape.
type coreCollector struct{ node *core.Node }

// coreMetric describes one metric, and computes its value from the core's status and counters.
type coreMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(sdk.Status, core.Counts) float64
}

func gauge(name, help string, value func(sdk.Status, core.Counts) float64) coreMetric {
	return coreMetric{prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value}
}

func counter(name, help string, value func(sdk.Status, core.Counts) float64) coreMetric {
	return coreMetric{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, value}
}

var coreMetrics = []coreMetric{
	gauge("znode_count", "Nodes in the tree.",
		func(s sdk.Status, _ core.Counts) float64 { return float64(s.Nodes) }),
	gauge("watch_count", "Watches on this server.",
		func(s sdk.Status, _ core.Counts) float64 { return float64(s.Watches) }),
	gauge("global_sessions", "Sessions in the cluster.",
		func(s sdk.Status, _ core.Counts) float64 { return float64(s.Sessions) }),
	gauge("grove_sessions_served", "Sessions of this server.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.Served) }),
	gauge("grove_zxid", "Last transaction that this server applied.",
		func(s sdk.Status, _ core.Counts) float64 { return float64(s.Zxid) }),
	gauge("grove_feed_floor", "The change log has only changes after this zxid.",
		func(s sdk.Status, _ core.Counts) float64 { return float64(s.Floor) }),
	gauge("grove_term", "Term of the leader, which grows with every election.",
		func(s sdk.Status, _ core.Counts) float64 { return float64(s.Term) }),
	gauge("grove_leading", "1 on the leader.",
		func(s sdk.Status, _ core.Counts) float64 { return boolValue(s.Role == sdk.RoleLeader) }),
	gauge("grove_serving", "1 while this server serves clients.",
		func(s sdk.Status, _ core.Counts) float64 { return boolValue(s.Serving) }),
	counter("grove_writes_total", "Writes that this server applied, whichever server received them.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.Writes) }),
	counter("grove_writes_slowed_total", "Writes of this server's clients that waited for NATS to catch up.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.Slowed) }),
	counter("grove_reads_total", "Reads that this server answered.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.Reads) }),
	counter("grove_events_total", "Watch events for clients of this server.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.Events) }),
	counter("stale_sessions_expired", "Sessions that expired.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.Expired) }),
	counter("grove_swept_total", "Containers, nodes with a time to live and unused validator modules that the cluster deleted.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.Swept) }),
	counter("grove_soft_quota_passed_total", "Writes beyond a quota that is not enforced.",
		func(_ sdk.Status, c core.Counts) float64 { return float64(c.SoftQuotas) }),
	gauge("grove_learners", "On the leader, the members that follow it; 0 on the others.",
		func(s sdk.Status, _ core.Counts) float64 { return float64(len(s.Learners)) }),
}

var troubleMetric = prometheus.NewDesc("grove_trouble", "1 while this state keeps the server from serving clients.", []string{"state"}, nil)

var operatorMetric = prometheus.NewDesc("grove_operator_requests_total",
	"Requests of operators to this server, as the audit log lists them.", []string{"operation", "result"}, nil)

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Describe implements prometheus.Collector.
func (m coreCollector) Describe(out chan<- *prometheus.Desc) {
	for _, n := range coreMetrics {
		out <- n.desc
	}
	out <- troubleMetric
	out <- operatorMetric
	describeRules(out)
}

// Collect implements prometheus.Collector.
func (m coreCollector) Collect(out chan<- prometheus.Metric) {
	status, _ := m.node.Status(context.Background()) // the core returns its own status without an error
	counts := m.node.Counts()
	for _, n := range coreMetrics {
		out <- prometheus.MustNewConstMetric(n.desc, n.kind, n.value(status, counts))
	}
	now := m.node.Trouble()
	for _, t := range replica.Troubles() {
		out <- prometheus.MustNewConstMetric(troubleMetric, prometheus.GaugeValue, boolValue(t == now), string(t))
	}
	for _, c := range m.node.OperatorRequests() {
		out <- prometheus.MustNewConstMetric(operatorMetric, prometheus.CounterValue, float64(c.Succeeded), c.Operation, "success")
		out <- prometheus.MustNewConstMetric(operatorMetric, prometheus.CounterValue, float64(c.Failed), c.Operation, "failure")
	}
	collectRules(m.node.Rules(), out)
}
