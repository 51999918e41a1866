package nats

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/health"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

var _ sdk.Warner = (*Frontend)(nil)

// Warning implements sdk.Warner. It says which copies of the stream are behind, why the bucket is, or which file
// was damaged.
func (f *Frontend) Warning() string {
	bucket := ""
	if err := f.mirror.Err(); err != nil && !f.standby.Load() {
		bucket = "the bucket is behind: " + err.Error()
	}
	damage := ""
	if f.store != nil {
		damage = f.store.Warning()
	}
	return cmp.Or(f.monitor.Report().Copies, f.accountStreams.Warning(), bucket, damage)
}

// startMonitor starts to check the stream of a broker.
func (f *Frontend) startMonitor(ctx context.Context, host sdk.Host, b *broker) (stop func()) {
	source := streamSource{Observer: &publisher.Observer{Host: host, Filter: f.filter, JetStream: b.js, Name: f.settings.Stream, Signer: b.signer}}
	if b.cluster != nil {
		source.server, source.cluster = b.server, b.cluster
	}
	return f.monitor.Start(ctx, health.Config{Source: source, Timeout: f.healthTimeout, Log: f.log})
}

// streamSource implements health.Source.
type streamSource struct {
	*publisher.Observer
	server  *embedded.Server // nil unless it is part of a NATS cluster
	cluster *cluster.Cluster // likewise
}

// Servers implements health.Source.
func (s streamSource) Servers(ctx context.Context) []string {
	if s.cluster == nil {
		return nil
	}
	return s.cluster.Servers(ctx)
}

// LocalCopy implements health.Source.
func (s streamSource) LocalCopy() (last uint64, ok bool) {
	if s.server == nil {
		return 0, false
	}
	streams, _ := embedded.LocalStreams(s.server.NATS, server.DEFAULT_GLOBAL_ACCOUNT, server.JSzOptions{}) // or JetStream is off
	for i := range streams {
		if streams[i].Name == s.Name {
			return streams[i].State.LastSeq, true
		}
	}
	return 0, false
}

// Metrics is how an adapter is doing, as its service tells it. Counters begin with the process.
type Metrics struct {
	Node      string `json:"node"`             // of Grove, that the adapter follows
	Publishes bool   `json:"publishes"`        // this copy is the active one, and publishes
	Where     string `json:"where"`            // address of NATS, and which copy publishes when it is another
	Why       string `json:"why,omitempty"`    // nothing is published
	Zxid      int64  `json:"zxid"`             // of what this copy published last
	TreeZxid  int64  `json:"tree_zxid"`        // of the last transaction of the tree
	LagZxid   int64  `json:"lag_zxid"`         // from Zxid to the newest change there is to publish; 0 when all is published
	LagMillis int64  `json:"lag_ms"`           // since the time of what was published last; 0 when all is published
	Messages  int64  `json:"messages"`         // that NATS has taken
	Gaps      int64  `json:"gaps"`             // that were told
	Snapshots int64  `json:"snapshots"`        // that were told
	Skipped   int64  `json:"skipped"`          // changes that no message can hold, which was told
	Truncated int64  `json:"truncated"`        // messages with a part of the data
	Strays    int64  `json:"strays"`           // messages of others that it came upon at the end of the stream
	Unnamed   int64  `json:"kv_unnamed"`       // nodes that no key of the bucket can name
	KV        string `json:"kv_why,omitempty"` // the bucket is not up to date

	Resting bool `json:"resting,omitempty"` // no client has used the shared stream, which stores nothing
	Filling bool `json:"filling,omitempty"` // a client has asked for it, and it is not full yet

	Copies string `json:"copies_why,omitempty"` // which copies of the stream are behind
}

// metrics collects the state of the parts. It may be called at any time while the adapter is served.
func (f *Frontend) metrics(ctx context.Context, host sdk.Host) Metrics {
	where, why := f.Ready()
	stats := f.publisher.Stats() // before the status, because the tree moves on
	report := f.monitor.Report()
	m := Metrics{
		Where: where, Publishes: why == nil && !f.standby.Load(), Zxid: stats.Zxid, Messages: stats.Messages,
		Gaps: stats.Gaps, Snapshots: stats.Snapshots, Skipped: stats.Skipped + f.mirror.Skipped(), Truncated: stats.Truncated,
		Strays: stats.Foreign, Copies: cmp.Or(report.Copies, f.accountStreams.Warning()), Unnamed: f.mirror.Unnamed(),
	}
	m.Resting, m.Filling = f.streamState()
	if (m.Resting || m.Filling) && !f.direct.Load() {
		m.Publishes = false
	}
	if why != nil {
		m.Why = why.Error()
	}
	if err := f.mirror.Err(); err != nil {
		m.KV = err.Error()
	}
	status, err := host.Status(ctx)
	if err != nil {
		return m
	}
	m.Node, m.TreeZxid = status.NodeID, status.Zxid
	published, since := m.Zxid, stats.Time
	switch {
	case why != nil: // the counters of a publisher that does not run say nothing
		published = max(published, report.Zxid)
		if report.Waiting.Zxid != 0 {
			published, since = min(report.Zxid, report.Waiting.Zxid-1), report.Waiting.Time
		} else if f.settings.JetStream && report.Zxid != 0 {
			return m
		}
	case m.Resting && !f.activator.expected.isSet(): // the leader is the publisher, and no client wants a message yet
		m.Publishes = status.Role == sdk.RoleLeader
		return m
	case stats.Idle || !m.Publishes:
		return m
	}
	m.LagZxid = max(0, status.Last-published)
	if m.LagZxid > 0 && since != 0 {
		m.LagMillis = max(0, time.Now().UnixMilli()-since)
	}
	return m
}

// clientMetrics returns the metrics of the consumers, and what each user has.
func (f *Frontend) clientMetrics() []sdk.Metric {
	uses := f.consumerMonitor.Uses()
	var groups []sdk.Metric
	if all := f.views.Load(); all != nil {
		uses = append(all.Uses(), uses...)
		if split := all.SplitGroups(); split.Count > 0 {
			labels := map[string]string{"account": split.Account, "group": split.Group, "client": split.Client}
			groups = []sdk.Metric{{Name: "nats_split_queue_groups", Labels: labels, Value: float64(split.Count)}}
		}
	}
	return slices.Concat(groups, f.consumerMonitor.Metrics(), usage.Metrics(uses))
}
