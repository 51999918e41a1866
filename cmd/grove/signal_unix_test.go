//go:build slow && unix

package main

import "syscall"

// The signals that stop a process for a while.
const (
	signalStop     = syscall.SIGSTOP
	signalContinue = syscall.SIGCONT
)
