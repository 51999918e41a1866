// Package bench measures any server that speaks ZooKeeper's protocol, from outside: how many operations it answers in a
// second, and how long each takes.
//
// Each session is one connection and one goroutine. It keeps a given number of requests unanswered (the depth) and writes
// all requests that are due at once, so that one system call carries many. This keeps the cost of the load generator low.
// The time of a request runs from the write that carries it until its reply is read. Each run has one more goroutine, which
// ends it.
//
// All nodes that a run creates are below one node, which is removed at the end of the run, also after an error.
package bench
