package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/migrate"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// shortage tells whether the cluster lacks disk space or memory.
type shortage struct {
	log     log
	memory  *memoryGuard
	minFree uint64 // Config.MinFree
}

// reason returns why the node refuses writes that add data, or "" if it accepts them. The call is cheap.
func (s shortage) reason() string {
	if reason := s.memory.refusal(); reason != "" {
		return reason
	}
	if s.log.LowSpace() {
		return "little disk space: " + sdk.OnlyDeletes
	}
	return ""
}

// stopsFollowing returns why the cluster has no room for the writes of a ZooKeeper ensemble, or nil.
func (s shortage) stopsFollowing() error {
	if reason := s.memory.refusal(); reason != "" {
		return errors.New(strings.TrimSuffix(reason, sdk.OnlyDeletes) + "the cluster follows the ensemble again when there is more")
	}
	if s.log.LowSpace() {
		return migrate.ErrNoSpace
	}
	return nil
}

// warnings returns the warnings about the disk and the memory.
func (s shortage) warnings(log replica.Status) []string {
	warnings := s.spaceWarning(log)
	if s.memory.stopsOlder() && !log.LowSpace { // this node reports a full disk only to stop older members
		warnings = nil
	}
	if warning := s.memory.gate.State().Warning(); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// grows reports whether a write needs more disk space or memory for good. Deletes do not: they end a shortage.
func grows(op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpDelete, sdk.OpSync, sdk.OpCloseSession, sdk.OpCheck,
		sdk.OpDeleteTree, sdk.OpCheckZxid, sdk.OpCheckAbsent, sdk.OpCheckBelow, sdk.OpRenewLease, sdk.OpRevokeLease,
		sdk.OpCheckRevision:
		return false
	case sdk.OpMulti:
		return slices.ContainsFunc(op.Ops, func(sub sdk.Op) bool { return grows(&sub) })
	}
	return true
}

// spaceWarning tells when the disk will be too full, and when it is.
func (s shortage) spaceWarning(log replica.Status) []string {
	switch free, least := log.FreeBytes, s.minFree; {
	case !log.LowSpace && s.log.LowSpace():
		return []string{"another member has little disk space: " + sdk.OnlyDeletes}
	case log.LowSpace:
		return []string{fmt.Sprintf("only %d MiB of the disk are free: %s", free>>20, sdk.OnlyDeletes)}
	case free > 0 && free < 2*least:
		return []string{fmt.Sprintf("only %d MiB of the disk are free: below %d MiB the cluster accepts only deletes", free>>20, least>>20)}
	}
	return nil
}
