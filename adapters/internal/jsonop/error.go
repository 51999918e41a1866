package jsonop

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// Error says why a request is invalid.
type Error struct {
	Code   sdk.Code
	Path   string // "" if the reason names the key
	Reason string
}

// Error returns the path and the reason.
func (e *Error) Error() string {
	if e.Path == "" {
		return e.Reason
	}
	return e.Path + ": " + e.Reason
}

func invalid(format string, args ...any) error { return invalidAt("", fmt.Sprintf(format, args...)) }

func invalidAt(path, reason string) error { return &Error{sdk.CodeBadArguments, path, reason} }
