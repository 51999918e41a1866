package nats

import (
	"cmp"
	"context"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/health"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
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
