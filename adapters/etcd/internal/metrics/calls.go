// Package metrics has the series that etcd's alerts and dashboards read, under etcd's names and with its labels. A call
// costs a few atomic additions; everything else is read at a scrape. The package has no goroutine.
package metrics

import (
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
)

// bounds are those of etcd's histogram of calls.
var bounds = [...]time.Duration{
	5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond,
	250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
}

// epoch lets a call read only the monotonic clock.
var epoch = time.Now()

// Calls counts requests and streams. Many goroutines may use it at once.
type Calls struct {
	methods sync.Map // from the full name to *Method
}

// Method counts the calls of one method.
type Method struct {
	kind    string
	started atomic.Uint64
	handled [codes.Unauthenticated + 1]atomic.Uint64
	buckets [len(bounds) + 1]atomic.Uint64
	sum     atomic.Int64
}

// Of returns the counts of a method, such as /etcdserverpb.KV/Put, and says in which directions it streams.
func (c *Calls) Of(name string, fromClient, fromServer bool) *Method {
	m, ok := c.methods.Load(name)
	if !ok {
		kind := "unary"
		if fromClient {
			kind = "bidi_stream" // etcd has no other stream from a client
		} else if fromServer {
			kind = "server_stream"
		}
		m, _ = c.methods.LoadOrStore(name, &Method{kind: kind})
	}
	return m.(*Method)
}

// Begin counts the start of a call, and returns the time for End.
func (m *Method) Begin() time.Duration {
	m.started.Add(1)
	return time.Since(epoch)
}

// End counts the end of a call.
func (m *Method) End(began time.Duration, err error) {
	took, i := time.Since(epoch)-began, 0
	for i < len(bounds) && took > bounds[i] {
		i++
	}
	m.buckets[i].Add(1)
	m.sum.Add(int64(took))
	m.handled[min(status.Code(err), codes.Unauthenticated)].Add(1)
}

// Outcomes returns the calls that have ended, for sdk.Meter.
func (c *Calls) Outcomes() (list []sdk.Metric) {
	sums := make(map[[2]string]uint64) // two services can have a method of the same name
	for name, m := range c.methods.Range {
		for code := range codes.Unauthenticated + 1 {
			if count := m.(*Method).handled[code].Load(); count > 0 {
				sums[[2]string{path.Base(name.(string)), code.String()}] += count
			}
		}
	}
	for key, count := range sums {
		list = append(list, sdk.Metric{Name: "etcd_requests_total", Labels: map[string]string{"method": key[0], "code": key[1]}, Value: float64(count)})
	}
	return list
}

// collect has every code from the start, so that the first failure shows as a rise.
func (c *Calls) collect(out sink) {
	for name, value := range c.methods.Range {
		m := value.(*Method)
		service, method, _ := strings.Cut(strings.TrimPrefix(name.(string), "/"), "/")
		labels := prometheus.Labels{"grpc_type": m.kind, "grpc_service": service, "grpc_method": method}
		h, count := sdk.Histogram{Bounds: bounds[:], Sum: time.Duration(m.sum.Load())}, uint64(0)
		for i := range m.buckets {
			count += m.buckets[i].Load()
			h.Counts = append(h.Counts, count)
		}
		out.histogram("grpc_server_handling_seconds", "Time of a call.", h, labels)
		for code := range codes.Unauthenticated + 1 {
			labels["grpc_code"] = code.String()
			out.counter("grpc_server_handled_total", "Calls that have ended.", m.handled[code].Load(), labels)
		}
		delete(labels, "grpc_code")
		out.counter("grpc_server_started_total", "Calls that have begun.", m.started.Load(), labels)
	}
}
