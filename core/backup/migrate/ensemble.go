package migrate

import (
	"context"

	"github.com/grove-coordination/grove/core/state/txn"
)

// Ensemble connects a server with a ZooKeeper ensemble.
type Ensemble interface {
	// Running counts the voting servers that run or may run, and all of them. It takes the text that Copier.Voters got. The
	// error says why the state of one of them is unknown.
	Running(ctx context.Context, voters string) (running, all int, err error)
	// Observe connects to the ensemble's leader, which is one of the servers, and passes what it sends to a Copier. It
	// returns when ctx ends, the connection breaks, or the Copier returns an error. zxid is the Copier's last transaction,
	// or 0.
	Observe(ctx context.Context, servers string, zxid int64, to Copier) error
	// Leader returns the server that leads the ensemble, or "" if none does, so that the ensemble accepts no writes. The
	// error says why that is unknown.
	Leader(ctx context.Context, servers string) (leader string, err error)
}

// Copier receives what a ZooKeeper ensemble sends. One goroutine calls it. It keeps no argument after a call returns.
type Copier interface {
	// Leader reports that the ensemble's leader has answered. The zxids of its epoch begin after zxid.
	Leader(server string, zxid int64) error
	// Begin starts a copy of the whole ensemble, which contains all transactions up to zxid, and perhaps parts of later
	// ones.
	Begin(zxid int64) error
	// Session adds a session of the copy.
	Session(txn.ForeignSession) error
	// Node adds a node of the copy, after its parent.
	Node(*txn.ForeignNode) error
	// Transaction adds the next committed transaction.
	Transaction(*txn.Followed) error
	// Voters reports the addresses of the voting servers, in the form that Ensemble.Running takes.
	Voters(string) error
	// Ready reports that the Copier has everything that was committed when the leader answered.
	Ready() error
	// Newest reports the leader's latest zxid.
	Newest(zxid int64)
	// Idle reports that nothing more has arrived yet.
	Idle() error
	// Stopped reports that the ensemble has stopped, and that the Copier has everything that it committed.
	Stopped() error
}

// StopChecker is an Ensemble that knows which of its servers can elect a leader. The cluster asks it in place of Leader and
// Running before it takes over. For any other Ensemble it assumes that a leader needs a majority of the voting servers.
type StopChecker interface {
	// CheckStopped returns an error if the ensemble accepts writes, or could do so again without an operator. voters is the
	// text that Copier.Voters got. The operator confirms that the servers on the given hosts have stopped.
	CheckStopped(ctx context.Context, servers, voters string, confirmed []string) error
}

// VoterCopier is the Copier that a server passes to Ensemble.Observe.
type VoterCopier interface {
	Copier
	// KnownVoters returns the text that Voters got last, also on an earlier connection or on another member.
	KnownVoters() string
	// StoppedIf reports the same as Stopped, if the operator confirms that the servers on these hosts stopped before the
	// leader.
	StoppedIf(hosts []string) error
}
