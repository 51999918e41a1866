package server

import (
	"log/slog"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/cmd/internal/server/etcdport"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// etcdSeries gives the admin port the metrics with etcd's names, so that Prometheus needs no certificate for etcd's port.
type etcdSeries struct {
	newest atomic.Pointer[etcdport.Frontend]
}

// followEtcd changes the specs so that the result knows the built-in frontend for etcd's clients, also after its restart.
func followEtcd(specs []plugins.Spec) *etcdSeries {
	series := new(etcdSeries)
	for i := range specs {
		if create := specs[i].Builtin; create != nil {
			specs[i].Builtin = func(log *slog.Logger) sdk.Frontend {
				frontend := create(log)
				if frontend, ok := frontend.(etcdport.Frontend); ok {
					series.newest.Store(&frontend)
				}
				return frontend
			}
		}
	}
	return series
}

// Describe implements prometheus.Collector. It promises nothing, because the series depend on the members.
func (*etcdSeries) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *etcdSeries) Collect(to chan<- prometheus.Metric) {
	if frontend := s.newest.Load(); frontend != nil {
		frontend.Collect(to)
	}
}
