package metrics

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/maintenance"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// maxScrapes limits the scrapes at a time, because they need no login.
	maxScrapes = 8
	// scrapeTimeout limits how long a scrape waits for the server.
	scrapeTimeout = 5 * time.Second
)

// Collector is a prometheus.Collector for a frontend that serves.
type Collector struct {
	Calls    *Calls
	Clients  *client.Clients
	Member   *maintenance.Service
	Watchers func() int64
}

// Handler returns the page /metrics, which also describes the process.
func (c *Collector) Handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(c, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes})
}

// Describe implements prometheus.Collector. It promises nothing, because the series depend on the members.
func (c *Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(to chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	out := sink(to)
	c.Calls.collect(out)
	out.counter("etcd_network_client_grpc_received_bytes_total", "Bytes from etcd's clients.", c.Clients.Received.Load(), nil)
	out.counter("etcd_network_client_grpc_sent_bytes_total", "Bytes to etcd's clients.", c.Clients.Sent.Load(), nil)
	out.gauge("etcd_debugging_mvcc_watcher_total", "Watchers.", c.Watchers(), nil)
	f, err := c.Member.Facts(ctx)
	if out.hasLeader(f.Serving); err == nil {
		out.member(&f)
		out.keys(&f)
		out.log(&f.Measures)
	}
}

// NotServing sends the only series of a frontend that does not serve.
func NotServing(to chan<- prometheus.Metric) { sink(to).hasLeader(false) }

func flag(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

func hexID(member string) string { return fmt.Sprintf("%x", cluster.ID(member)) }

// sink takes the series of one scrape.
type sink chan<- prometheus.Metric

func (s sink) hasLeader(has bool) {
	s.gauge("etcd_server_has_leader", "1 while this member has a leader, and serves.", flag(has), nil)
}

func (s sink) member(f *maintenance.Facts) {
	s.gauge("etcd_server_is_leader", "1 on the leader.", flag(f.Role == sdk.RoleLeader), nil)
	s.gauge("etcd_server_is_learner", "1 on a member without a vote.", flag(f.Role == sdk.RoleObserver), nil)
	s.gauge("etcd_server_id", "The ID of this member.", 1, prometheus.Labels{"server_id": hexID(f.NodeID)})
	s.gauge("etcd_server_version", "The release whose API is served.", 1, prometheus.Labels{"server_version": cluster.Version})
	s.gauge("etcd_cluster_version", "The release whose API is served.", 1, prometheus.Labels{"cluster_version": cluster.Version[:len("3.7")]})
	for _, m := range f.Members {
		s.gauge("etcd_network_known_peers", "1 for each member.", 1, prometheus.Labels{"Local": hexID(f.NodeID), "Remote": hexID(m.ID)})
	}
}

func (s sink) keys(f *maintenance.Facts) {
	s.gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes of the keys and their earlier revisions.", f.Size, nil)
	s.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "The same, because nothing needs to be defragmented.", f.Size, nil)
	if f.Quota > 0 {
		s.gauge("etcd_server_quota_backend_bytes", "Database size at which the cluster accepts only deletes.", f.Quota, nil)
	}
	s.gauge("etcd_debugging_mvcc_keys_total", "Keys.", f.Keys.Keys, nil)
	s.gauge("etcd_debugging_mvcc_current_revision", "The newest revision.", f.Keys.Revision, nil)
	s.gauge("etcd_debugging_mvcc_compact_revision", "The oldest revision that can be read.", f.Keys.Floor, nil)
}

func (s sink) log(m *sdk.Measures) {
	if len(m.Syncs.Counts) == 0 { // the server measures nothing
		return
	}
	s.counter("etcd_server_leader_changes_seen_total", "Leaders that this member has had.", m.LeaderChanges, nil)
	s.gauge("etcd_server_proposals_committed_total", "Index of the last committed entry of the log.", int64(m.Committed), nil)
	s.gauge("etcd_server_proposals_applied_total", "Index of the last applied entry of the log.", int64(m.Applied), nil)
	s.gauge("etcd_server_proposals_pending", "Writes of this member's clients that wait for the log.", int64(m.Pending), nil)
	s.counter("etcd_server_proposals_failed_total", "Writes that found no leader, or lost it.", m.Lost, nil)
	s.histogram("etcd_disk_wal_fsync_duration_seconds", "Time of a sync of the log.", m.Syncs, nil)
	s.histogram("etcd_debugging_snap_save_total_duration_seconds", "Time to write a snapshot.", m.Snapshots, nil)
	for _, p := range m.Peers {
		to := prometheus.Labels{"To": hexID(p.ID)}
		s.counter("etcd_network_peer_sent_bytes_total", "Bytes to a member.", p.Sent, to)
		s.counter("etcd_network_peer_received_bytes_total", "Bytes from a member.", p.Received, prometheus.Labels{"From": hexID(p.ID)})
		s.counter("etcd_network_peer_sent_failures_total", "Connections to a member that could not be opened or written.", p.Failures, to)
		s.histogram("etcd_network_peer_round_trip_time_seconds", "Time of a heartbeat that this member sent as the leader.", p.RoundTrips, to)
	}
}

func (s sink) gauge(name, help string, value int64, labels prometheus.Labels) {
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, float64(value))
}

func (s sink) counter(name, help string, value uint64, labels prometheus.Labels) {
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.CounterValue, float64(value))
}

func (s sink) histogram(name, help string, h sdk.Histogram, labels prometheus.Labels) {
	if len(h.Counts) != len(h.Bounds)+1 {
		return
	}
	buckets := make(map[float64]uint64, len(h.Bounds))
	for i, bound := range h.Bounds {
		buckets[float64(bound)/float64(time.Second)] = h.Counts[i]
	}
	s <- prometheus.MustNewConstHistogram(prometheus.NewDesc(name, help, nil, labels), h.Counts[len(h.Bounds)], h.Sum.Seconds(), buckets)
}
