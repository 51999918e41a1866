package control

import (
	"encoding/json"
	"math"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
)

// ReadinessRequest asks whether all members have compiled some rules. The server ignores the rules that the client may not
// read. The request changes nothing, so the server audits it only if it is refused.
type ReadinessRequest struct {
	Rules []string `json:"rules"`
	Zxid  int64    `json:"zxid"` // a member is not ready before it has applied this transaction

	// If Describe is not nil, only the receiving member answers. It tells the feature level, and the origins of these rules.
	Describe []string `json:"describe,omitzero"`
}

// Reshape returns the request in its wire form. ZooKeeper takes that for a change of the members, so it has a
// version that never matches.
func (r ReadinessRequest) Reshape() sdk.Reshape {
	return sdk.Reshape{Members: readinessPrefix + string(encodeJSON(r)), Version: math.MaxInt64}
}

func (r ReadinessRequest) describe() (operation, details string) {
	return opReconfig, "readiness of rules"
}

// The states of a MemberReadiness.
const (
	MemberReady     = "ready"
	MemberCompiling = "compiling"
	MemberFailed    = "failed" // it cannot load the rule
	MemberBehind    = "behind" // it serves clients, and lacks the transaction
	MemberAway      = "away"   // it has not answered in time, or lacks the transaction and serves no clients
	MemberDown      = "down"   // it cannot be reached
)

// MemberReadiness is one member's answer to a ReadinessRequest. The reply is a list of them, in JSON.
type MemberReadiness struct {
	Member string `json:"member"`
	State  string `json:"state"`
	Rule   string `json:"rule,omitempty"`  // that it compiles, or cannot load
	Error  string `json:"error,omitempty"` // why it cannot

	// The answer to ReadinessRequest.Describe.
	Level   feature.Level   `json:"level,omitempty"`
	Origins json.RawMessage `json:"origins,omitempty"` // an admit.Origin for each rule, by name
}
