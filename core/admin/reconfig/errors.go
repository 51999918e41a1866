package reconfig

import (
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/sdk"
)

var (
	errDisabled = fmt.Errorf("%w by configuration", sdk.CodeReconfigDisabled)

	// errNotRunning refuses a new voter that does not run. Waiting for it would block the client until it gives up.
	errNotRunning = errors.New("it does not run there: start it first, or add it as an observer")
	// errNotCaughtUp means that a new voter has not copied the log within Config.JoinTimeout.
	errNotCaughtUp = errors.New("it has not copied the log in time")
	// errVotesPending explains a membership.ErrNoMajority.
	errVotesPending = errors.New("other members wait for their votes; 'grove member list' shows them")
)

// codedError adds the code for the client to an error, and keeps its text.
type codedError struct {
	error
	code sdk.Code
}

// Unwrap returns the error and the code. A code that the error itself wraps comes first.
func (e codedError) Unwrap() []error { return []error{e.error, e.code} }

// withCode adds the code that ZooKeeper has for the failure of a step, if there is one.
func withCode(err error) error {
	switch {
	case errors.Is(err, errNotCaughtUp), errors.Is(err, errNotRunning), errors.Is(err, membership.ErrNoMajority):
		return codedError{err, sdk.CodeNewConfigNoQuorum}
	case errors.Is(err, membership.ErrChanged):
		return codedError{err, sdk.CodeBadVersion}
	case errors.Is(err, membership.ErrRefused):
		return codedError{err, sdk.CodeBadArguments}
	}
	return err
}
