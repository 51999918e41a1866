//go:build !linux

package children

// EndMarked does nothing, because processes have a mark only on Linux.
func EndMarked(string) {}
