package fsm

import (
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/limits/storage"
	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/deletedkeys"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// State holds everything that is replicated. It is the same on all members that have applied the same entries. Other
// packages read it; only a Machine changes it.
type State struct {
	Tree     *tree.Tree
	Sessions *sessiontable.Table
	Accounts *accounts.Table
	Holdings *holdings.Table
	Roster   *roster.Roster // the members of the cluster
	Feed     *feed.Window   // the latest changes; each server limits it in its own way
	Calendar *tree.Calendar // converts between the times that clients see and steady times

	Subscriptions *subscriptions.Table

	Zxid   int64 // of the last transaction
	Time   int64 // of the last entry by the leader's wall clock, in milliseconds since the Unix epoch
	Steady int64 // of the last entry by the steady clock; see clock.go
	Rules  int64 // the version of the validators' rules: the zxid of the last change below RulesRoot

	Level     feature.Level
	Term      uint64 // the leader's term in which the last epoch began; see epoch.go
	HeldUntil int64  // the steady time until which a reconfiguration holds back the member list, or 0; see members.go
	Migration Migration

	HistoryCeiling int64 // see history.Keeper.Ceiling

	keeper   *history.Keeper // of the machine
	reserve  storage.Reserve
	closings closingLog
	acls     aclLog
	loaded   int64 // the zxid at which the machine got this state

	deletedKeys deletedkeys.Table // each server knows its own part, so it is in no digest
}

// The nodes below which the validators are stored.
const (
	RulesRoot  = sdk.GroveRoot + "/validators"
	ModuleRoot = sdk.GroveRoot + "/modules"
)

// Empty reports whether the tree has only the nodes of a new cluster.
func (s *State) Empty() bool { return s.Tree.Len() == tree.New().Len() }

// stamp returns the zxid and the time of the current transaction.
func (s *State) stamp() tree.Stamp { return tree.Stamp{Zxid: s.Zxid, Time: s.Time} }
