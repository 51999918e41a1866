// Package bulk copies large values so that the rest of the process keeps running.
//
// Go cannot interrupt a copy, and its collector stops all other goroutines until the copy ends, heartbeats included. A copy
// into new memory spends most of its time on page faults: for 64 MiB that is seconds on a busy machine. This package takes
// the faults in a loop that Go can interrupt, and copies in pieces.
package bulk

import "slices"

const (
	piece = 1 << 20 // the bytes of one copy
	page  = 4 << 10 // the smallest page of any system
)

// Grow works like slices.Grow. If it allocates much memory, the kernel has mapped all of it.
func Grow(b []byte, n int) []byte {
	if n <= cap(b)-len(b) || len(b)+n <= piece {
		return slices.Grow(b, n)
	}
	grown := make([]byte, max(len(b)+n+page, cap(b)+cap(b)/4)) // a few small fields often follow a large value
	for at := 0; at < len(grown); at += page {
		grown[at] = 0
	}
	return appendPieces(grown[:0], b)
}

// Append works like append. It maps and copies much data in pieces.
func Append(b, data []byte) []byte {
	if len(data) <= piece {
		return append(b, data...)
	}
	return appendPieces(b, data)
}

func appendPieces(b, data []byte) []byte {
	b = Grow(b, len(data))
	for part := range slices.Chunk(data, piece) {
		b = appendPiece(b, part)
	}
	return b
}

// appendPiece begins with the check by which Go interrupts a goroutine. A signal would nearly always arrive within the copy.
//
//go:noinline
func appendPiece(b, part []byte) []byte { return append(b, part...) }
