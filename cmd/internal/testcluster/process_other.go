//go:build !linux

package testcluster

import "os/exec"

// endWithParent does nothing outside of Linux.
func endWithParent(*exec.Cmd) {}
