// Package onethread runs the goroutines of a server on one thread for a while, and makes system calls cheaper meanwhile.
//
// Go's scheduler learns of every ordinary system call, so that it can give the other goroutines a second thread if the call
// blocks. For that it first wakes its monitor thread, which takes several microseconds. A call on a socket never
// blocks, so [Read], [Write] and [WriteOnce] leave the scheduler out while [InUse] is true. With several threads they do
// not, because 64 writers were slower that way in one paired run.
//
// Only Linux has the cheaper calls. Builds with the race detector do not use them, because it would not see that a read
// follows a write.
package onethread
