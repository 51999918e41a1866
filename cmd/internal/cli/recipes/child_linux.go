package recipes

import "syscall"

// childAttributes makes the kernel send SIGTERM to the child if this program is killed, because its lock then expires.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
