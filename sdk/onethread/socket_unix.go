//go:build unix

package onethread

import "syscall"

// WriteOnce writes as much as a non-blocking socket takes at once, and returns that number of bytes. It reports no errors.
//
// Deprecated: use syscall.Write.
func WriteOnce(fd uintptr, p []byte) (written int) {
	written, _ = syscall.Write(int(fd), p)
	return max(written, 0)
}
