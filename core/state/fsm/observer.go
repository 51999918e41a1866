package fsm

import (
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Clients receives the replies and events for the clients of one server. Apply calls it in the order of the log, and the
// state is that of the current transaction. An implementation must not change the state, and must not keep the arguments.
type Clients interface {
	// Opened reports the outcome of an Open or Resume record. The registration is nil if the record was refused.
	Opened(record *txn.Txn, id int64, registration *sessiontable.Registration)
	// Awaits reports whether this server will reply to a write.
	Awaits(record *txn.Txn) bool
	// Changed reports one change of the tree.
	Changed(effect *tree.Effect)
	// Written reports the reply to a write, after all its changes.
	Written(record *txn.Txn, reply sdk.Message)
	// Skipped reports a write that was not applied, because an earlier write of its session is missing or its verdict is
	// stale.
	Skipped(record *txn.Txn)
	// Ending reports that a session ends. The state still has the session and its ephemeral nodes.
	Ending(id int64, expired bool)
}

// Server receives everything else that a running server acts on. The rules of Clients apply.
type Server interface {
	// Notify reports a notice. Only a notice of the kind DigestReceived may fail; Apply then stops with that error.
	Notify(Notice) error
}

// Notice reports one thing that Apply has done.
type Notice struct {
	Kind   NoticeKind
	Record *txn.Txn // for the kinds that name it
	Index  uint64   // for CompareRequested: of the log entry

	Effects []tree.Effect // for NodeSwept, LeaseRevoked and KeysWritten: of the transaction; read them with tree.All

	Access *accounts.Outcome // for AccessApplied

	Subscribe    *subscriptions.Outcome // for SubscribeApplied
	Subscription int64                  // for SubscriptionChanged: its ID
}

// NoticeKind says what a Notice reports.
type NoticeKind uint8

// The kinds of notices.
const (
	RulesChanged        NoticeKind = iota + 1 // State.Rules has changed
	ModulesChanged                            // a node below ModuleRoot has changed, and the rules have not
	ValuesChanged                             // some of Effects are in a counted subtree
	SessionExpired                            // the session of Record has expired, and its ephemeral nodes are deleted
	NodeSwept                                 // Record has deleted a container, a node with a time to live, a lease or an unused module
	SweepApplied                              // the Sweep in Record was applied, whether it deleted its node or not
	CompareRequested                          // the leader asks for a digest of the state as it is now
	DigestReceived                            // Record has the digest of a member
	MigrationAdvanced                         // a record of a migration was applied
	MigrationCopies                           // a migration has replaced the state by an empty one
	MigrationFinished                         // the cluster no longer follows the ensemble, and serves clients
	LeaseRevoked                              // the write in Record has ended a lease
	AccessBegins                              // Record may change the accounts; AccessApplied follows
	AccessApplied                             // Record has changed the accounts, or was refused
	KeysWritten                               // the transaction on keys in Record has succeeded
	LapseApplied                              // the Lapse in Record was applied
	ClaimApplied                              // the Claim or the Admit in Record was applied
	EffectsOmitted                            // Effects are too many for the feed, whose readers get a gap in their place
	SubscribeApplied                          // Record has changed a subscription, or was refused
	SubscriptionChanged                       // a subscription has changed, has new changes to read, or was removed
)

// unobserved implements Clients and Server for a Machine without a server.
type unobserved struct{}

// Opened implements Clients.
func (unobserved) Opened(*txn.Txn, int64, *sessiontable.Registration) {}

// Awaits implements Clients.
func (unobserved) Awaits(*txn.Txn) bool { return false }

// Changed implements Clients.
func (unobserved) Changed(*tree.Effect) {}

// Written implements Clients.
func (unobserved) Written(*txn.Txn, sdk.Message) {}

// Skipped implements Clients.
func (unobserved) Skipped(*txn.Txn) {}

// Ending implements Clients.
func (unobserved) Ending(int64, bool) {}

// Notify implements Server.
func (unobserved) Notify(Notice) error { return nil }
