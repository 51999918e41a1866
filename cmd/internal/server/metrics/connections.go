package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/server/timing"
)

// connectionMetrics registers the metrics that the ZooKeeper frontends update. The plain port and the TLS port share them.
func connectionMetrics(registry prometheus.Registerer) zookeeper.Metrics {
	connections := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "num_alive_connections", Help: "Open client connections.",
	})
	received := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "packets_received", Help: "Requests received.",
	})
	sent := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "packets_sent", Help: "Replies and watch events sent.",
	})
	refused := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "connection_rejected", Help: "Connections closed because of a limit for connections.",
	})
	malformed := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "grove_connections_malformed_total", Help: "Connections closed because a request was too long or could not be decoded.",
	})
	slow := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "grove_connections_slow_total", Help: "Connections closed because the client did not read, or had too many watches.",
	})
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
