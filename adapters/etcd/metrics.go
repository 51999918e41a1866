package etcd

import (
	"path"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
	"github.com/grove-coordination/grove/sdk"
)

// requestCounts counts the requests and streams that have ended.
type requestCounts struct {
	counters sync.Map // from outcome to *atomic.Int64
}

type outcome struct {
	method string
	code   codes.Code
}

func (c *requestCounts) add(method string, err error) {
	key := outcome{method, status.Code(err)}
	counter, ok := c.counters.Load(key)
	if !ok {
		counter, _ = c.counters.LoadOrStore(key, new(atomic.Int64))
	}
	counter.(*atomic.Int64).Add(1)
}

// Metrics implements sdk.Meter.
func (f *Frontend) Metrics() (metrics []sdk.Metric) {
	for key, counter := range f.requests.counters.Range {
		labels := map[string]string{"method": path.Base(key.(outcome).method), "code": key.(outcome).code.String()}
		metrics = append(metrics, sdk.Metric{Name: "etcd_requests_total", Labels: labels, Value: float64(counter.(*atomic.Int64).Load())})
	}
	s, _ := f.state()
	if s == nil {
		return metrics
	}
	metrics = append(metrics, s.frontend.clients.Metrics()...)
	s.keys.Mirror.Read(func(view mirror.View) {
		usage := view.Usage()
		for name, value := range map[string]int64{
			"revision": view.Revision(), "compacted_revision": view.Floor(), "keys": usage.Keys, "bytes": usage.Bytes,
			"history_bytes": usage.History, "watchers": usage.Watchers,
		} {
			metrics = append(metrics, sdk.Metric{Name: "etcd_" + name, Value: float64(value)})
		}
	})
	return metrics
}
