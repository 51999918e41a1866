// Package gcpacer tunes Go's garbage collector for a server whose heap is mostly the tree. Package server starts one
// [Pacer] for the process.
//
// By default Go lets the heap double between two collections, because a collection usually costs as much as the heap is
// large. The tree has almost no pointers to scan, so doubling would save little time and cost as much memory as the data.
// The pacer therefore sets the GC percent from what a collection really costs. After a burst of work or a snapshot, and
// while the server is idle, it also returns the unused heap to the operating system. It does neither if GOGC is set.
//
// The NATS frontend has the opposite heap, small and with much garbage, and calls [MakeRoom] and [Release].
// Commands that hold a subtree call [FollowData].
//
// The package does not decide how much memory a server may use. Package memlimit does, and the pacer only calls it at
// regular intervals. Near that limit Go collects earlier than the GC percent says.
package gcpacer
