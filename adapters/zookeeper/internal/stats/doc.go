// Package stats counts what the clients of one ZooKeeper port do: packets, bytes, latencies and errors, and on demand the
// requests for each path.
//
// The connections of package zookeeper update the counters, and package monitor reads and formats them. Each connection has
// a [Conn] of its own, which it locks once for a batch of requests or replies, so connections do not contend. The counters
// are added up only when a report asks for them. Counting allocates nothing, except while paths are counted.
//
// The package has no goroutine and no I/O, and does not export Prometheus metrics.
package stats
