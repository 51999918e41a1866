// Package cluster describes a cluster: its members, and the id that tells it from every other cluster. The packages of
// the replicated log share these types.
//
// This package is meant for Grove's own use. Its released names keep working, but programs should use sdk.Status instead.
package cluster
