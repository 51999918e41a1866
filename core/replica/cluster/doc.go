// Package cluster, which is for Grove's own use, describes a cluster: its members, and the id that tells it from every
// other cluster. The packages of the replicated log share these types.
//
// This package is importable only so that other parts of Grove can use it.
package cluster
