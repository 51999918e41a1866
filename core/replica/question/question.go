// Package question names the questions that members ask each other outside the log.
//
// A question has a name and a body, and so has no number to allocate. The asking package defines the body and the answer.
// Package peer carries both on a kept connection, and core/wire.go has the handler of each name.
package question

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica/timescale"
)

// Name says what a member asks. A name never changes, because members of two releases can run in one cluster.
type Name string

// The questions.
const (
	Audited        Name = "audited"         // for which transactions the member has written audit lines; see package auditonce
	Clients        Name = "clients"         // who the member's clients are
	Crowded        Name = "crowded"         // the asker turns clients away; see package grace
	Demands        Name = "demands"         // how much the spaces want to write through the asker; see package scheduler
	DenialCounts   Name = "denial-counts"   // what rules in audit mode would have refused; see package denialcount
	Denials        Name = "denials"         // which writes the member has refused
	EnsembleLink   Name = "ensemble-link"   // how the leader is connected to a ZooKeeper ensemble; see package migrate
	Follows        Name = "follows"         // exchanges the progress of continuous backups; see package backup
	Frontends      Name = "frontends"       // an operator's request about plugins; see package frontends
	GetPositions   Name = "get-positions"   // which events the clients of some sessions have read; see package resume
	HandOver       Name = "hand-over"       // a step in a planned change of the leader; see package failover
	Lag            Name = "lag"             // whether the member is too far behind to become the leader
	LastBackup     Name = "last-backup"     // exchanges the time of the last backup; see package backup
	MoveLeader     Name = "move-leader"     // an operator's request to the leader to hand over to a member
	Passwords      Name = "passwords"       // which passwords the member has found right; see package login
	Permit         Name = "permit"          // how much the member may write while a reader is slow; see package backpressure
	Revisions      Name = "revisions"       // earlier revisions of keys; see package revisions
	Room           Name = "room"            // exchanges the capacity.Condition of two members
	RuleCounts     Name = "rule-counts"     // how many writes each rule has validated on the member
	RulesReady     Name = "rules-ready"     // whether the member has compiled some rules
	SingleWrites   Name = "single-writes"   // a pipeline has delayed single writes of the asker; see package scheduler
	StorePositions Name = "store-positions" // the answer to GetPositions, from a member that stops
	Unread         Name = "unread"          // changes that a subscription has not read; see package unread
	UsedTokens     Name = "used-tokens"     // which tokens from a list the member's clients use
	Vitals         Name = "vitals"          // the member's health
)

// Repeatable reports whether a member may get the question twice, which happens when a kept connection breaks. Any other
// question travels on a new connection.
func (n Name) Repeatable() bool { return n != Frontends && n != MoveLeader }

// MaxBody limits the bytes of a body and of an answer.
const MaxBody = 256 << 20

// Errors of a question.
var (
	// ErrUnknown is in the error when the member has no handler for the name, as with a new question during an upgrade.
	ErrUnknown = fmt.Errorf("the member does not know the question: %w", errors.ErrUnsupported)
	// ErrTooLarge is in the error when a body is beyond its limit.
	ErrTooLarge = errors.New("too large")
)

// Handler answers a question. The asker gets the text of its error. Many handlers run at once, also before the member has
// a leader, and ctx ends when the member stops.
type Handler func(ctx context.Context, body []byte) (answer []byte, err error)

// Handlers has the handler of each question.
type Handlers map[Name]Handler

// Transport carries questions. replica.Log implements it.
type Transport interface {
	// Call asks another member, and waits for its answer until ctx ends.
	Call(ctx context.Context, member string, name Name, body []byte) (answer []byte, err error)
}

// Scaled is a Transport whose members may need longer to answer.
type Scaled interface{ Scale() timescale.Scale }

// Scale returns what a timeout for an answer amounts to on a transport.
func Scale(t Transport, timeout time.Duration) time.Duration {
	scaled, ok := t.(Scaled)
	if !ok {
		return timeout
	}
	return scaled.Scale().Of(timeout)
}

// Timeout limits the wait of Ask, before Scale. A test may make it longer.
var Timeout = 500 * time.Millisecond

// Ask is Transport.Call for a question that the member answers at once.
func Ask(ctx context.Context, t Transport, member string, name Name, body []byte) (answer []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, Scale(t, Timeout))
	defer cancel()
	return t.Call(ctx, member, name, body)
}
