//go:build !unix

package monitor

// kernelRelease returns "", because only Unix systems report one.
func kernelRelease() string { return "" }
