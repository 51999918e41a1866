// Package memlimit finds the memory limits of a server, and divides the tightest among the data, the work on it and the
// processes of the frontends. [Watcher] keeps Go's garbage collector within the limit, and tells the node for how much data
// it has room. The manual's limits.md has the shares, and core/DESIGN.md the reasons.
package memlimit
