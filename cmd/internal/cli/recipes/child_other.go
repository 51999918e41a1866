//go:build !linux

package recipes

import "syscall"

// childAttributes returns the defaults. On this system, the child keeps running if this program is killed.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
