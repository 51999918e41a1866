package session

import (
	"cmp"
	"context"

	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Core is what a served session needs of its node.
type Core interface {
	State
	Reader
	Watcher
	Writer

	// Go runs f on a new goroutine, for which the node waits when it is closed. f ends soon after the session.
	Go(f func())
	// Super reports whether an identity may do everything. A connection keeps the answer that it got at its login.
	Super(identity sdk.Identity) bool
	// Digest is the identity that a credential of the scheme digest proves.
	Digest(credential []byte) sdk.Identity
}

// State is the replicated state of the node, and what the node keeps for its sessions.
type State interface {
	// RLock keeps the state as it is: nothing is applied until RUnlock. The caller "holds the state" then, and also when
	// Apply calls it.
	RLock()
	RUnlock()
	// TryRLock is RLock if that need not wait, and otherwise returns false.
	TryRLock() bool
	// CatchUp applies what the node knows to be committed. If wait is set, it first waits for a moment for the commit of
	// what another node may have applied. The caller holds no lock.
	CatchUp(wait bool)
	// Zxid is the last one applied. The caller holds the state.
	Zxid() int64
	// Leave forgets a session that is not served any more, and its watches. The caller holds the state as a reader.
	// Leave releases it in between if the session has many watches.
	Leave(s *Served)
}

// Reader answers reads.
type Reader interface {
	// Prepare does the slow part of a read of children before Read. It may take a while; the caller holds no lock.
	Prepare(who []sdk.Identity, op *sdk.Op)
	// Weigh says how many bytes of data, and how many names, the answer to a read would have at the moment. The caller holds
	// the state.
	Weigh(op *sdk.Op) (data, names int)
	// Read answers a read of the tree, multiRead and getEphemerals included, and sets the watch that it asks for. The caller
	// holds the state.
	Read(s *Served, who []sdk.Identity, op *sdk.Op) (sdk.Result, sdk.Code)
}

// Watcher keeps the watches of sessions.
type Watcher interface {
	// Watch carries out addWatch, checkWatches and removeWatches. The caller holds the state.
	Watch(s *Served, op *sdk.Op) sdk.Code
	// ResumeWatches prepares to set the watches of a client that has reconnected. It may take a while, until ctx or the
	// service of s ends; the caller holds no lock. The function that it returns is called with the state held, when the
	// client's turn comes: it tells the events that the client has missed, and sets the other watches. The watches belong
	// to the node afterwards.
	ResumeWatches(ctx context.Context, s *Served, who []sdk.Identity, w *sdk.Watches) func(tell func(*sdk.Event))
}

// Writer admits writes and puts them into the log.
type Writer interface {
	// JudgeLater reports whether a write is judged only when the earlier writes of its session are applied, and not on the
	// goroutine of the connection, because the verdict depends on the state or takes long.
	JudgeLater(op *sdk.Op) bool
	// Judge runs the validators on a write. It may take a while; the caller holds no lock.
	Judge(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op) Verdict
	// Propose puts a record into the log behind all earlier ones. It does not wait: when the queue is full it has not taken
	// the record, and returns a channel that is closed when the caller should try again.
	Propose(record []byte) (room <-chan struct{}, err error)
}

// Verdict is the result of judging a write.
type Verdict struct {
	Rules   int64          // version of the rules by which it was judged
	Guards  []txn.Guard    // nodes that the validators have read: the admission is valid only while these are unchanged
	Refusal *sdk.Rejection // nil: the write is admitted
	Early   bool           // instead of a verdict: the write must be judged when the earlier ones of its session are applied
	Answer  *sdk.Message   // instead of an admission: the answer to a request that writes nothing
	Last    *sdk.Message   // instead of an admission: the answer after which this node stops serving the session
	Stays   func() bool    // with Last, optional: whether the session continues all the same. It takes no lock
	Why     error          // with Last, optional: why the session ends; it wraps sdk.ErrSessionClosed

	Filled   *sdk.Op       // of an admission, optional: the write with the rules' defaults, which enters the log in its place
	Warnings []sdk.Warning // of an admission: for the reply, if the write succeeds
	Warned   func()        // with Warnings, optional: Apply calls it when the write has succeeded
}

// final returns the write that enters the log.
func (v *Verdict) final(sent *sdk.Op) *sdk.Op { return cmp.Or(v.Filled, sent) }
