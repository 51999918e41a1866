//go:build !linux

package disk

import "os"

// dropCached does nothing: a scrub may read from the page cache.
func dropCached(*os.File) {}

// Only Linux tells whether a deleted file is open elsewhere. Other systems free a file at once.

func holdLarge(string) *os.File { return nil }

func release(*os.File) (steps int) { return 0 }

// ReserveDescriptors does nothing: only on Linux are descriptors kept for the log.
func ReserveDescriptors() error { return nil }

// withReserve calls open.
func withReserve(open func() error) error { return open() }
