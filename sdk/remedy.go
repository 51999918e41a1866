package sdk

import "errors"

const mayBeApplied = "the write may have been applied, so read the node before you repeat it"

// opError says which operation has failed, why, and what helps.
type opError struct {
	what   string // the operation and its path
	cause  error
	remedy string // "" if the cause says enough
}

func (e *opError) Error() string {
	if e.remedy == "" {
		return e.what + ": " + e.cause.Error()
	}
	return e.what + ": " + e.cause.Error() + "; " + e.remedy
}

func (e *opError) Unwrap() error { return e.cause }

// remedy returns what the author of a frontend can do about the error of an operation, or "" if the error says enough.
// sdk/plugin/python/grove_frontend.py gives the same advice.
func remedy(op *Op, err error) string {
	_, explained := errors.AsType[*Refusal](err)
	_, hidden := errors.AsType[*HiddenACLError](err)
	switch {
	case explained, hidden:
		return ""
	case errors.Is(err, ErrRevoked):
		return "the client must log in again"
	case errors.Is(err, ErrSessionClosed) && op.Kind.Writes() && !errors.Is(err, ErrNotSent):
		return mayBeApplied
	case errors.Is(err, ErrSessionClosed), errors.Is(err, CodeSessionExpired):
		return "open another session, as a ReopeningCaller does until you close it"
	}
	code, _ := err.(Code) // an error that wraps a code has words of its own
	if tagged, ok := err.(taggedError); ok {
		code, _ = tagged.cause.(Code)
	}
	return codeRemedy(op, code)
}

func codeRemedy(op *Op, code Code) string {
	switch {
	case (code == CodeNoAuth || code == CodeBadArguments) && op.Kind.Info().Compound && Below(op.Path, GroveRoot):
		return "below " + GroveRoot + " use Create, Set and Delete"
	case code == CodeNoNode && createsNode(op):
		return "the parent is missing: create it first, or use Put"
	case code == CodeNoNode && op.Kind == OpSetData:
		return "Put creates a missing node"
	case code == CodeNodeExists:
		return "Put replaces its data"
	case code == CodeNotEmpty:
		return "DeleteTree deletes them too"
	case code == CodeBadVersion:
		return "read the node again and pass its Stat.Version, or pass sdk.AnyVersion"
	case code == CodeInvalidACL:
		return "an ACL needs at least one entry, each with a known scheme, and the scheme auth needs a login"
	case code == CodeAuthRequired:
		return "log the client in with sdk.LogIn, or give a frontend that acts for itself the grant as:world:anyone"
	case code == CodeNoAuth:
		return "the ACL of the node or of its parent refuses this client: log in as a user that it names"
	case code == CodeNoChildrenForEphemerals:
		return "choose a persistent parent"
	case code == CodeQuotaExceeded:
		return "delete nodes, or ask for a higher quota"
	case code == CodeTooLarge:
		return "split the operation"
	case code == CodeSystemError, code == CodeNotReadOnly:
		return "grove doctor says what is wrong with the server"
	case (code == CodeConnectionLoss || code == CodeOperationTimeout) && op.Kind.Writes():
		return mayBeApplied
	case code == CodeUnimplemented && op.Kind.IsExtension():
		return "the cluster needs a higher feature level: see grove manual upgrade"
	}
	return ""
}
