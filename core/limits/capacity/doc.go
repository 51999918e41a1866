// Package capacity decides whether a cluster has disk space and memory for more data, and which of its members pause.
//
// Every member stores the same data, so the decision about memory does not wait for news of the others. They tell each other
// their capacity, which changes slowly, and their [Condition]. From these each member finds the majority of the voters that
// has the most room (majority.go). It compares the size of its own tree with the capacity of that majority after every batch
// of writes ([Gate]), and bounds the writes that it has admitted and not yet applied ([Window]). So no load can outrun the
// comparison. A member outside that majority pauses when it has no room itself (pause.go).
//
// The package has no goroutine and no I/O. Any goroutine may call its methods.
package capacity
