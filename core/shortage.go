package core

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/core/internal/capacity"
	"github.com/grove-coordination/grove/core/internal/migrate"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// shortage tells whether the cluster lacks disk space or memory.
type shortage struct {
	memory  *memoryGuard
	minFree uint64 // Config.MinFree
}

// reason returns why the node refuses writes that add data, or "" if it accepts them. The call is cheap.
func (s shortage) reason() string {
	if reason := s.memory.refusal(); reason != "" {
		return reason
	}
	if s.lowSpace() {
		return "little disk space: " + sdk.OnlyDeletes
	}
	return ""
}

// stopsFollowing returns why the cluster has no room for the writes of a ZooKeeper ensemble, or nil.
func (s shortage) stopsFollowing() error {
	if reason := s.memory.refusal(); reason != "" {
		return errors.New(strings.TrimSuffix(reason, sdk.OnlyDeletes) + "the cluster follows the ensemble again when there is more")
	}
	if s.lowSpace() {
		return migrate.ErrNoSpace
	}
	return nil
}

// lowSpace reports whether no majority has disk space.
func (s shortage) lowSpace() bool { return s.memory.gate.LowDisk() }

// isPause reports whether a trouble is a shortage.
func isPause(t replica.Trouble) bool { return t == replica.LittleSpace || t == replica.LittleMemory }

// pauseReason returns why the node has paused.
func (s shortage) pauseReason(t replica.Trouble, log replica.Status) string {
	if t == replica.LittleSpace {
		return fmt.Sprintf("little disk space: %d MiB are free, and it needs %d MiB: %s", log.FreeBytes>>20, (s.minFree+s.minFree/16)>>20, sdk.Paused)
	}
	pause := s.memory.gate.Pause()
	facts := s.memory.ownState(cmp.Or(pause.ClusterData, s.memory.gate.Data())).Facts()
	if !pause.Spare {
		return facts + ": it stores entries without applying them, and " + sdk.OnlyDeletes
	}
	return facts + ": " + sdk.Paused
}

// warnings returns the warnings about the disk and the memory.
func (s shortage) warnings(t replica.Trouble, log replica.Status) []string {
	if isPause(t) {
		return []string{s.pauseReason(t, log)}
	}
	warnings, state := s.spaceWarning(log), s.memory.gate.State()
	if own := s.memory.ownState(state.Data); state.Level == capacity.Enough && own.Limit > 0 && own.Data >= own.Capacity/5*4 {
		return append(warnings, own.Facts()+": beyond that this server pauses")
	}
	if warning := state.Warning(); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// spaceWarning tells when the disk will be too full, and when it is.
func (s shortage) spaceWarning(log replica.Status) []string {
	switch free, least, low := log.FreeBytes, s.minFree, s.memory.gate.State().LowDisk; {
	case log.LowSpace && s.lowSpace():
		return []string{fmt.Sprintf("only %d MiB of the disk are free: %s", free>>20, sdk.OnlyDeletes)}
	case low != "":
		return []string{low + " has little disk space, and no majority has enough: " + sdk.OnlyDeletes}
	case free > 0 && free < 2*least && othersHaveMajority(log):
		return []string{fmt.Sprintf("only %d MiB of the disk are free: below %d MiB this server pauses", free>>20, least>>20)}
	case free > 0 && free < 2*least:
		return []string{fmt.Sprintf("only %d MiB of the disk are free: below %d MiB the cluster accepts only deletes", free>>20, least>>20)}
	}
	return nil
}

// othersHaveMajority reports whether the cluster has a quorum without this node.
func othersHaveMajority(log replica.Status) bool {
	voters, others := 0, 0
	for _, m := range log.Members {
		if m.Observer {
			continue
		}
		voters++
		if m.ID != log.ID {
			others++
		}
	}
	return others > voters/2
}
