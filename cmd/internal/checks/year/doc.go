// Package year has the tests that Grove does not age. They need Linux and the build tag slow.
//
// Real servers create and remove each kind of thing N and then 10 N times. Their memory, their files and the work of a start
// must not grow with N. Other tests measure the memory of streams, remove streams while a member is down, and use nodes
// that have had 2^31 writes.
package year
