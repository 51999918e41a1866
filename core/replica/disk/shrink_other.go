//go:build !linux

package disk

import "os"

// Only Linux tells whether a deleted file is open elsewhere. Other systems free a file at once.

func holdLarge(string) *os.File { return nil }

func release(*os.File) (steps int) { return 0 }
