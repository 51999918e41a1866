// Package metrics defines the Prometheus metrics of a server. Package server creates one [Metrics], hands its fields to the
// parts that count events, and lets the admin port serve the registry.
//
// There are two kinds of metrics. [New] registers those that a part updates when something happens, such as the duration of
// a log sync. [Metrics.Observe] registers those that are read from the running server at each scrape, such as the number of
// nodes. Package plugins defines the metrics of the plugin processes itself.
//
// A metric that means the same as one of Apache ZooKeeper's has the same name, so that dashboards keep working. All other
// names begin with grove_. A test in cmd/grove checks that the manual's monitoring page explains every metric.
package metrics
