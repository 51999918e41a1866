//go:build !linux

package disk

import "os"

// dropCached does nothing: a scrub may read from the page cache.
func dropCached(*os.File) {}
