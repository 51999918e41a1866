// Package token lets a publisher carry what a token may read, and tells it when that grows. The publisher has then left out
// changes that its subscribers need, and owes them a gap.
//
// A [Carrier] runs the publisher in turns, each with fixed rights (carrier.go, reach.go). The stream's metadata has a digest
// of these rights for the next publisher, and the gap that is owed, as that of an account's stream does (note.go).
//
// A turn has one goroutine that waits for other rights, and ends it before it returns.
package token
