package etcd

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/adapters/etcd/internal/metrics"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Metrics implements sdk.Meter.
func (f *Frontend) Metrics() []sdk.Metric {
	list := f.requests.Outcomes()
	s, _ := f.state()
	if s == nil {
		return list
	}
	list = append(list, s.frontend.clients.Metrics()...)
	list = append(list, usage.Metrics(append(s.guard.Uses(), s.frontend.clients.Uses()...))...)
	keys, err := s.keys.Status(context.Background())
	if err != nil {
		return list
	}
	for name, value := range map[string]int64{
		"revision": keys.Revision, "compacted_revision": keys.Floor, "keys": keys.Keys, "bytes": keys.Bytes,
		"history_bytes": keys.HistoryBytes, "watchers": s.keys.Hub.Watchers(),
	} {
		list = append(list, sdk.Metric{Name: "etcd_" + name, Value: float64(value)})
	}
	return list
}

// Collect sends the series that have etcd's names, for a program that offers them at another port too. While the frontend
// does not serve, they only say that it has no leader.
func (f *Frontend) Collect(to chan<- prometheus.Metric) {
	if s, _ := f.state(); s != nil {
		s.metrics.Collect(to)
	} else {
		metrics.NotServing(to)
	}
}
