package prefault

import "golang.org/x/sys/unix"

// populate has the kernel map all pages of b in one call. That fails before Linux 5.14, and if b does not begin at a page.
func populate(b []byte) bool { return unix.Madvise(b, unix.MADV_POPULATE_WRITE) == nil }
