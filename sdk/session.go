package sdk

import (
	"context"
	"encoding/binary"
	"errors"
	"time"
)

// PasswordLen is the length of the secret by which a session is taken up again.
const PasswordLen = 16

// Errors of Host.Open and of sessions. All but ErrSessionClosed are answers about the session; other errors are
// faults of the server.
var (
	// ErrNoSession is returned when the session to resume is not known (any more) or the password is wrong.
	ErrNoSession = errors.New("session is unknown or expired")
	// ErrAhead is returned when the client has seen a later state than this server: it must try another one.
	ErrAhead = errors.New("client has seen a later state than this server")
	// ErrNotServing is returned while there is no quorum, or the server is starting or stopping.
	ErrNotServing = errors.New("server is not serving")
	// ErrSessionClosed is returned by Submit and Next when the session is no longer served here: it was closed,
	// expired, was taken up elsewhere, or one of its writes may be lost. Errors that say which wrap it.
	ErrSessionClosed = errors.New("session is no longer served here")
	// ErrOverwhelmed is in the error of a session that was let go because it took more than one may: it watches too
	// much, or lets too many messages pile up.
	ErrOverwhelmed = errors.New("client exceeds a limit")
)

// Login asks for a session.
type Login struct {
	SessionID  int64         // 0 for a new one
	Password   []byte        // of the session to resume
	Timeout    time.Duration // wished for; clamped to the server's limits
	LastZxid   int64         // the last the client has seen, 0 for none
	Identities []Identity    // what the frontend has proved of the client, such as its address
	ReadOnly   bool          // content, while there is no quorum, with a session that only reads

	// Frontend names the plugin that asks, for the audit log and the list of denials. The server sets it; a plugin cannot.
	Frontend string

	// Address is the IP address of a plugin's client, with or without a port. The audit log lists it as claimed. Unlike an
	// identity, it needs no grant and gives no permission.
	Address string

	// Client, from [Host.Admit], is charged with the memory of the session. The session ends when the gate gives the client
	// up. Nil: the session is a client of its own. It does not cross the border of a plugin.
	Client Client

	// Require makes the host answer with CodeAuthRequired until the client has proved enough; see [OpKind.NeedsLogin]. It does
	// not cross the border of a plugin.
	Require Requirement

	// AnyKeyUser is Credentials.AnyKeyUser for the logins in the session.
	AnyKeyUser bool
}

// SessionInfo is what a client is told about its session. Timeout is the one that was agreed. A session that is ReadOnly
// lives on this node alone, sees what the node last applied, and ends when the node serves again; its writes are answered
// with CodeNotReadOnly.
type SessionInfo struct {
	ID       int64
	Password [PasswordLen]byte
	Timeout  time.Duration
	ReadOnly bool
}

// Session is one client's session as served by one node. One goroutine may submit while one other receives.
type Session interface {
	// Info never changes and may be asked at any time.
	Info() SessionInfo

	// Submit hands over one operation. Operations take effect, and are answered, in the order submitted; the reply
	// comes through Next with the same cookie. A ping alone may be answered before a write whose verdict takes long.
	// Submit waits, until ctx ends, while too much of the session is still unanswered, or the log has no room for a
	// write. The op and everything it refers to are lent until it returns. Every operation renews the session.
	Submit(ctx context.Context, cookie uint64, op *Op) error

	// Next waits until there is something and fills dst with replies and events, in the order the client must see
	// them. An event of a watch always comes before any reply that shows what it tells. After the session has
	// ended it gives what was left, then ErrSessionClosed.
	Next(ctx context.Context, dst []Message) (int, error)

	// Close lets go of the session here: its watches are gone, Next ends. The session itself lives on until its
	// time-out, so that it can be resumed; OpCloseSession is what ends it.
	Close() error
}

// Poller is a Session whose messages can be taken without waiting, by whoever is at hand: a frontend that has just
// submitted a batch answers what is already there from the same goroutine, and waits on Wake for what others put
// into the outbox. It is used instead of Next. One goroutine may poll at a time, while another submits.
type Poller interface {
	// Poll fills dst with what there is, in the order of Next, and returns how much that was; 0 says that nothing
	// is left for now.
	Poll(dst []Message) int
	// Wake is one channel of capacity one for the whole session. It gets a token when there is something to poll
	// that was put there by another than the submitter; a full channel is left as it is. What Submit answers on the
	// spot makes no token, so the submitter must poll after it has submitted; but a Submit that has to wait makes
	// one first. The channel is closed once the session has ended and Poll has nothing more to come than what is
	// there.
	Wake() <-chan struct{}
}

// Notifier is a Poller for which no goroutine has to wait, so that a few goroutines can serve many sessions.
type Notifier interface {
	Poller
	// Notify has the session call f whenever the channel of Wake has got a token or was closed, and at once if that has
	// happened already. The session calls f with locks held: f must neither wait nor call the session.
	Notify(f func())
}

// Confirmer is a Session that remembers which events its client has read. When the client comes back, it is told only what
// it has missed. A frontend that cannot know what its client has read does not call it, and events may come twice.
type Confirmer interface {
	// Confirm says that the client has read every message up to the last reply with a zxid, or with math.MaxInt64 every
	// message that Poll and Next have returned. No message is taken afterwards, and Close is called next.
	Confirm(zxid int64)
}

// Auditor is a Session whose host has an audit log.
type Auditor interface {
	// AuditRefusal records a write or an operator's request that the frontend has refused itself, with the identities of the
	// session. It ignores other operations, and does not wait.
	AuditRefusal(op *Op, refusal Rejection)
}

// DerivedPassword is the password that Apache ZooKeeper gives a session. It follows from the id: the first 16 bytes of
// java.util.Random, seeded with the id XOR a constant. So anybody who knows the id of such a session can take it over.
func DerivedPassword(session int64) (password [PasswordLen]byte) {
	const (
		secret     = 0xB3415C00
		multiplier = 0x5DEECE66D
		mask       = 1<<48 - 1
	)
	state := (uint64(session) ^ secret ^ multiplier) & mask
	for at := 0; at < len(password); at += 4 {
		state = (state*multiplier + 0xB) & mask
		binary.LittleEndian.PutUint32(password[at:], uint32(state>>16))
	}
	return password
}
