//go:build !linux

package disk

import "io"

// newDirectWriter returns a writer that is turned off: only Linux gets direct writes.
func newDirectWriter(io.ReaderAt, string) directWriter { return directWriter{} }
