//go:build !planted

package planted

// Is reports whether the named bug is on. In this build no bug is.
func Is(string) bool { return false }
