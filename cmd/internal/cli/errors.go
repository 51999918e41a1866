package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"
)

// These exit statuses have the same meaning for all commands. Some commands define more.
const (
	ExitOK      = 0
	ExitFailed  = 1  // the operation failed
	ExitUsage   = 2  // the command line or the configuration is wrong
	ExitUnknown = 74 // the command failed, and one of its writes may have been applied
	ExitLost    = 76 // the command lost the lock or the ephemeral node that it held
)

// ExitError reports that a command was called correctly and could not do its work.
type ExitError struct {
	Err    error
	Status int // 0 means ExitFailed
}

// Error implements error.
func (e *ExitError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *ExitError) Unwrap() error { return e.Err }

// ErrPrinted is the Err of an ExitError whose command has said everything in its output.
var ErrPrinted = errors.New("see the output")

// usageError marks an error that [Fail] must not turn into a failed operation.
type usageError struct{ error }

// UsageError marks err as a mistake of the user. The program exits with [ExitUsage], even if the error passes through
// [Fail].
func UsageError(err error) error { return &usageError{err} }

// Fail marks err as a failed operation, and rewords an expired deadline so that it names --timeout. It returns nil for nil.
func Fail(err error) error {
	_, usage := errors.AsType[*usageError](err)
	switch {
	case err == nil:
		return nil
	case usage:
		return err
	case errors.Is(err, context.DeadlineExceeded):
		err = errors.New(strings.ReplaceAll(err.Error(), context.DeadlineExceeded.Error(), "no answer in time (--timeout)"))
	}
	if exit, ok := errors.AsType[*ExitError](err); ok {
		return &ExitError{Err: err, Status: exit.Status}
	}
	return &ExitError{Err: err}
}

// ExitStatus returns the exit status of the program for the result of a command.
func ExitStatus(err error) int {
	if err == nil {
		return ExitOK
	}
	if exit, ok := errors.AsType[*ExitError](err); ok {
		return cmp.Or(exit.Status, ExitFailed)
	}
	return ExitUsage
}
