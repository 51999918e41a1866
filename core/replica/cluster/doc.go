// Package cluster describes a cluster: its members, and the id that tells it from every
// other cluster. The packages of the replicated log share these types.
package cluster
