// Package probe lets the simulation in core/coretest observe and delay what a node does.
//
//   - A [Probe] sees the writes of one node, and the entries that it applies. A simulated disk brings it along.
//   - [Count] counts how often the nodes of a process have taken each [Path] of the replication.
//
// A server has no probe and counts nothing: each call site costs it one comparison.
package probe
