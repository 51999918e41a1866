// Package metrics defines the Prometheus metrics of a server.
package metrics
