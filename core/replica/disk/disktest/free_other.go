//go:build !linux

package disktest

// freeBytes returns 0, because only Linux has the folder in memory.
func freeBytes(string) uint64 { return 0 }
