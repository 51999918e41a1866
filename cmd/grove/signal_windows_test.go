//go:build slow

package main

import "syscall"

// Windows has no signals that stop a process for a while: sending one of these is an error.
const (
	signalStop     = syscall.Signal(0x13)
	signalContinue = syscall.Signal(0x12)
)
