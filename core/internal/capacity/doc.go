// Package capacity decides whether the members of a cluster have memory for more data.
//
// Every member stores the same data, so members need not tell each other how much memory they use, which changes fast. They
// tell each other their capacity, which changes slowly. Each member compares the size of its own tree with the smallest
// capacity after every batch of writes ([Gate]), and bounds the writes that it has admitted and not yet applied ([Window]).
// So no load can outrun the comparison.
//
// The package has no goroutine and no I/O. Any goroutine may call its methods.
package capacity
