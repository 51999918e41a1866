package recipes

import "syscall"

// childAttributes have the kernel send SIGTERM to a command when this program is killed, because its lock then expires.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
