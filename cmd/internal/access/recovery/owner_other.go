//go:build !unix

package recovery

import "os"

// isTrusted reports false, because the server runs only on Unix.
func isTrusted(os.FileInfo) bool { return false }
