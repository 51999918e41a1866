// Package token lets a publisher carry what a token may read.
//
// A [Carrier] runs the publisher in turns, each with one rights.Record (carrier.go). The host of a turn gives out only what
// it has read with exactly those rights (checked.go). Package rights decides whether the next turn begins with a gap.
//
// A turn has one goroutine that waits for other rights, and one that watches the version in its stream. It ends both before
// it returns.
package token
