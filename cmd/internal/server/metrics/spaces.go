package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/core"
)

// spaceMetric is one number of each space.
type spaceMetric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(*core.SpaceStats) int64
}

func ofSpace(name string, kind prometheus.ValueType, help string, read func(*core.SpaceStats) int64) spaceMetric {
	return spaceMetric{prometheus.NewDesc(name, help, []string{"space"}, nil), kind, read}
}

var spaceMetrics = []spaceMetric{
	ofSpace("grove_space_nodes", prometheus.GaugeValue, "Nodes in the space.",
		func(s *core.SpaceStats) int64 { return s.Nodes }),
	ofSpace("grove_space_bytes", prometheus.GaugeValue, "Bytes of the space's data, names and ACLs.",
		func(s *core.SpaceStats) int64 { return s.Bytes }),
	ofSpace("grove_space_max_nodes", prometheus.GaugeValue, "Nodes that the space's quota allows; 0: no limit.",
		func(s *core.SpaceStats) int64 { return s.MaxNodes }),
	ofSpace("grove_space_max_bytes", prometheus.GaugeValue, "Bytes that the space's quota allows; 0: no limit.",
		func(s *core.SpaceStats) int64 { return s.MaxBytes }),
	ofSpace("grove_space_weight", prometheus.GaugeValue, "The space's share of the writes, relative to other spaces.",
		func(s *core.SpaceStats) int64 { return s.Weight }),
	ofSpace("grove_space_writes_total", prometheus.CounterValue, "The space's writes through all members, including failed writes.",
		func(s *core.SpaceStats) int64 { return s.Writes }),
	ofSpace("grove_space_written_bytes_total", prometheus.CounterValue, "Bytes of the paths, data and ACLs in the space's writes.",
		func(s *core.SpaceStats) int64 { return s.WrittenBytes }),
	ofSpace("grove_space_quota_refusals_total", prometheus.CounterValue, "The space's writes through all members that a quota has refused.",
		func(s *core.SpaceStats) int64 { return s.OverQuota }),
	ofSpace("grove_space_throttled_writes_total", prometheus.CounterValue, "The space's writes through this server that had to wait for its share.",
		func(s *core.SpaceStats) int64 { return s.Throttled }),
	ofSpace("grove_space_waiting_sessions", prometheus.GaugeValue, "Sessions of this server that wait for the space's share.",
		func(s *core.SpaceStats) int64 { return int64(s.Waiting) }),
}

var (
	accountCount = prometheus.NewDesc("grove_accounts", "Accounts of the cluster.", nil, nil)
	adminCount   = prometheus.NewDesc("grove_administrators", "Accounts with the role admin and a login that does not expire.", nil, nil)
	roleCount    = prometheus.NewDesc("grove_roles", "Roles of the cluster, besides admin.", nil, nil)
	tokenCount   = prometheus.NewDesc("grove_tokens", "Tokens of the cluster.", nil, nil)
	spaceCount   = prometheus.NewDesc("grove_spaces", "Spaces of the cluster.", nil, nil)
)

// spaceCollector reads the use of each space, and the number of accounts, roles and tokens.
type spaceCollector struct{ node *core.Node }

// Describe implements prometheus.Collector.
func (spaceCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{accountCount, adminCount, roleCount, tokenCount, spaceCount} {
		out <- desc
	}
	for _, m := range spaceMetrics {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c spaceCollector) Collect(out chan<- prometheus.Metric) {
	n := c.node.AccountCounts()
	for desc, count := range map[*prometheus.Desc]int{
		accountCount: n.Accounts, adminCount: n.Admins, roleCount: n.Roles, tokenCount: n.Tokens, spaceCount: n.Spaces,
	} {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(count))
	}
	for _, space := range c.node.SpaceStats() {
		for _, m := range spaceMetrics {
			out <- prometheus.MustNewConstMetric(m.desc, m.kind, float64(m.read(&space)), space.Name)
		}
	}
}
