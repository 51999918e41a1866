package core

import (
	"errors"
	"strings"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// Shortage refuses a write that adds data while disk space or memory is short. A session asks again after its write
// has waited.
func (n sessionCore) Shortage(id int64, who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	reason := n.shortage()
	if reason == "" || !grows(op) {
		return nil
	}
	refusal := &sdk.Rejection{Op: -1, Code: sdk.CodeSystemError, Reason: reason}
	n.auditRefusal(id, who, op, refusal)
	return refusal
}

// shortage returns why the node refuses writes that add data, or "" if it accepts them. The call is cheap.
func (n *Node) shortage() string {
	if reason := n.memory.refusal(); reason != "" {
		return reason
	}
	if n.log.LowSpace() {
		return "little disk space: " + sdk.OnlyDeletes
	}
	return ""
}

var errNoSpace = errors.New("a member has little disk space: the cluster follows the ensemble again when there is more")

// stopsFollowing returns why the cluster has no room for the writes of a ZooKeeper ensemble, or nil.
func (n *Node) stopsFollowing() error {
	if reason := n.memory.refusal(); reason != "" {
		return errors.New(strings.TrimSuffix(reason, sdk.OnlyDeletes) + "the cluster follows the ensemble again when there is more")
	}
	if n.log.LowSpace() {
		return errNoSpace
	}
	return nil
}

// shortageWarnings returns the warnings about the disk and the memory.
func (n *Node) shortageWarnings(log replica.Status) []string {
	warnings := n.spaceWarning(log)
	if n.memory.stopsOlder() && !log.LowSpace { // this node reports a full disk only to stop older members
		warnings = nil
	}
	if warning := n.memory.gate.State().Warning(); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}
