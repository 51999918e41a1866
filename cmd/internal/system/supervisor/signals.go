package supervisor

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
)

// StopSignals returns the signals that ask a program to end its job. It leaves out those that this process ignores, as under
// nohup, so that the command ignores them too.
func StopSignals() []os.Signal {
	return append(slices.DeleteFunc([]os.Signal{syscall.SIGHUP, syscall.SIGINT}, signal.Ignored), syscall.SIGQUIT, syscall.SIGTERM)
}
