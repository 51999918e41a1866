package zookeeper

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// This file keeps from a client the codes that it cannot know. DESIGN.md says what each client does with such a code.

// forClickHouse returns the code that ClickHouse gets in place of a code. ClickHouse crashes on one that it does not know.
func forClickHouse(code sdk.Code) sdk.Code {
	switch code {
	case sdk.OK, sdk.CodeSystemError, sdk.CodeRuntimeInconsistency, sdk.CodeConnectionLoss, sdk.CodeMarshallingError,
		sdk.CodeUnimplemented, sdk.CodeOperationTimeout, sdk.CodeBadArguments, sdk.CodeNoNode, sdk.CodeNoAuth, sdk.CodeBadVersion,
		sdk.CodeNoChildrenForEphemerals, sdk.CodeNodeExists, sdk.CodeNotEmpty, sdk.CodeSessionExpired, sdk.CodeInvalidACL,
		sdk.CodeAuthFailed, sdk.CodeNotReadOnly:
		return code
	case sdk.CodeNoWatcher: // a ClickHouse that can check and remove watches knows it
		return code
	case sdk.CodeAuthRequired:
		return sdk.CodeNoAuth
	}
	return sdk.CodeBadArguments // ClickHouse knows that nothing has changed, and does not try again
}

// translateForClickHouse replaces the codes of a reply that ClickHouse does not know.
func translateForClickHouse(m *sdk.Message) {
	m.Code = forClickHouse(m.Code)
	if !slices.ContainsFunc(m.Result.Multi, func(r sdk.OpResult) bool { return forClickHouse(r.Code) != r.Code }) {
		return
	}
	results := slices.Clone(m.Result.Multi) // they belong to the core
	for i := range results {
		results[i].Code = forClickHouse(results[i].Code)
	}
	m.Result.Multi = results
}

// errUserSessions is why a connection ends in place of the reply to its login.
var errUserSessions = fmt.Errorf("the user has too many sessions, in the cluster or for memory.clients at this member: %w", sdk.CodeQuotaExceeded)

// withholds reports whether the server closes the connection in place of a reply. ZooKeeper never refuses a login for a
// quota, and the server cannot tell ClickHouse from other clients that early. Without a reply, each client tries again.
func withholds(m *sdk.Message) bool {
	return m.Code == sdk.CodeQuotaExceeded && (m.Kind == sdk.OpAuth || m.Kind == sdk.OpSASL) && cookie.Xid(m.Cookie) != wire.XidGrove
}
