//go:build !linux

package recipes

import "syscall"

// childAttributes are the defaults: on this system a command runs on when this program is killed.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
