// Package memlimit finds the lowest memory limit of a server, and splits it between the tree, working memory and the
// frontends' processes. [Watcher] keeps Go's garbage collector within the limit, and tells the node for how much data it
// has room. core/DESIGN.md has the reasons.
package memlimit
