package http

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/sdk"
)

// failure is an error as a caller gets it: the HTTP status, a name for programs, and a sentence for people.
type failure struct {
	status  int
	name    string
	message string
}

func (f *failure) Error() string { return f.message }

// saying returns the same failure with another message.
func (f *failure) saying(format string, args ...any) *failure {
	return &failure{f.status, f.name, fmt.Sprintf(format, args...)}
}

// refusal is the failure of a write that a validator has refused.
type refusal struct {
	*failure
	details *sdk.Refusal
}

func (r refusal) Unwrap() error { return r.failure }

// outcomes are the errors of ZooKeeper's protocol: the names of KeeperException, and the status that fits.
var outcomes = map[sdk.Code]struct {
	name   string
	status int
}{
	sdk.CodeSystemError:             {"SystemError", http.StatusInternalServerError},
	sdk.CodeRuntimeInconsistency:    {"RuntimeInconsistency", http.StatusConflict},
	sdk.CodeConnectionLoss:          {"ConnectionLoss", http.StatusServiceUnavailable},
	sdk.CodeMarshallingError:        {"MarshallingError", http.StatusBadRequest},
	sdk.CodeUnimplemented:           {"Unimplemented", http.StatusNotImplemented},
	sdk.CodeOperationTimeout:        {"OperationTimeout", http.StatusGatewayTimeout},
	sdk.CodeBadArguments:            {"BadArguments", http.StatusBadRequest},
	sdk.CodeNoNode:                  {"NoNode", http.StatusNotFound},
	sdk.CodeNoAuth:                  {"NoAuth", http.StatusForbidden},
	sdk.CodeBadVersion:              {"BadVersion", http.StatusPreconditionFailed},
	sdk.CodeNoChildrenForEphemerals: {"NoChildrenForEphemerals", http.StatusConflict},
	sdk.CodeNodeExists:              {"NodeExists", http.StatusConflict},
	sdk.CodeNotEmpty:                {"NotEmpty", http.StatusConflict},
	sdk.CodeSessionExpired:          {"SessionExpired", http.StatusServiceUnavailable},
	sdk.CodeInvalidACL:              {"InvalidACL", http.StatusBadRequest},
	sdk.CodeAuthFailed:              {"AuthFailed", http.StatusUnauthorized},
	sdk.CodeNotReadOnly:             {"NotReadOnly", http.StatusServiceUnavailable},
	sdk.CodeAuthRequired:            {"AuthRequired", http.StatusUnauthorized},
	sdk.CodeQuotaExceeded:           {"QuotaExceeded", http.StatusInsufficientStorage},
	sdk.CodeNoLease:                 {"NoLease", http.StatusNotFound},
	sdk.CodeTooLarge:                {"TooLarge", http.StatusRequestEntityTooLarge},
}

// subject returns what the code of an operation is about: its path, its lease, or both.
func subject(op *sdk.Op, code sdk.Code) string {
	switch {
	case op.Lease > 0 && (op.Path == "" || code == sdk.CodeNoLease):
		return "lease " + leaseID(op.Lease)
	case op.Lease > 0 && code == sdk.CodeNoAuth:
		return op.Path + " or lease " + leaseID(op.Lease)
	}
	return op.Path
}

// answered is what a caller gets for a code about a path, or nil for OK.
func answered(code sdk.Code, path string) error {
	if code == sdk.OK {
		return nil
	}
	o, known := outcomes[code]
	if !known {
		o = outcomes[sdk.CodeSystemError]
	}
	message := code.Error()
	if path != "" {
		message = path + ": " + message
	}
	return &failure{o.status, o.name, message}
}

// bad is an error in the request.
func bad(format string, args ...any) error {
	return &failure{http.StatusBadRequest, "BadArguments", fmt.Sprintf(format, args...)}
}

func errTooLarge(reason string) error {
	return &failure{http.StatusRequestEntityTooLarge, "TooLarge", reason}
}

// isTooLarge reports whether the gate has refused a write for its size.
func isTooLarge(r *sdk.Refusal) bool {
	return r != nil && r.Validator == "" && strings.HasPrefix(r.Reason, sdk.ReasonTooLarge)
}

// Why an operation has no outcome.
var (
	errLost = &failure{http.StatusServiceUnavailable, "ConnectionLoss",
		"the server has lost its leader before the answer came; a write may have been applied"}
	errLoginChanged = &failure{http.StatusServiceUnavailable, "ConnectionLoss",
		"the login has ended or changed before the answer came; a write may have been applied"}
	errLate = &failure{http.StatusGatewayTimeout, "OperationTimeout",
		"there is no answer yet; a write may still be applied"}
	errTimeout = &failure{http.StatusGatewayTimeout, "OperationTimeout", "the request has run out of time"}
	errEnded   = &failure{http.StatusServiceUnavailable, "ConnectionLoss", "the server has lost its leader; nothing was changed"}
	errBusy    = &failure{http.StatusServiceUnavailable, "Busy", "the server has too many callers at the moment; try again"}

	errStopping = &failure{http.StatusServiceUnavailable, "ConnectionLoss", "the server stops; repeat the request at another member"}
	errLevel    = &failure{http.StatusNotImplemented, "Unimplemented",
		"the request needs a higher feature level, which 'grove member upgrade' turns on"}
)

// busy returns the failure of a request that has got no place or no session. It names the limit, if that is the cause.
func busy(cause error) *failure {
	if f, ok := errors.AsType[*failure](cause); ok {
		return f
	}
	if _, atLimit := errors.AsType[*share.LimitError](cause); atLimit {
		return errBusy.saying("%v", cause)
	}
	return errBusy
}

// sentAway returns the failure of a request whose context from call.lasting has ended.
func sentAway(lasting context.Context) *failure {
	if outage, ok := errors.AsType[sdk.Outage](context.Cause(lasting)); ok && outage != sdk.OutageStopping {
		return errStopping.saying("%v", outage)
	}
	return errStopping
}

// explained is any error as a failure. Faults of the server, which the caller cannot help, are said to be such.
func explained(err error) *failure {
	if invalid, ok := errors.AsType[*jsonop.Error](err); ok {
		return explained(invalid.Code).saying("%v", invalid)
	}
	var code sdk.Code
	switch f, ok := errors.AsType[*failure](err); {
	case ok:
		return f
	case errors.Is(err, sdk.ErrOverwhelmed):
		return errBusy.saying("%v", err)
	case errors.Is(err, sdk.ErrRevoked):
		return errRevoked
	case errors.As(err, &code):
		return answered(code, "").(*failure)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return errTimeout
	case errors.Is(err, sdk.ErrNotServing), errors.Is(err, sdk.ErrSessionClosed), errors.Is(err, sdk.ErrNoSession):
		return &failure{http.StatusServiceUnavailable, "ConnectionLoss", err.Error()}
	}
	return &failure{http.StatusInternalServerError, "SystemError", err.Error()}
}
