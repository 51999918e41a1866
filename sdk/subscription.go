package sdk

import "time"

// The limits of subscriptions.
const (
	MaxSubscriptionPage = 1000             // changes in one reply
	MaxSubscriptionWait = 30 * time.Second // of one request
	SubscriptionTimeout = 5 * time.Second  // after which another process may get changes that are not acknowledged
)

// Subscriber says whose subscriptions a frontend uses.
type Subscriber struct {
	// Who has the identities from [Host.LogIn]. Without them, the subscriptions belong to Frontend. They then have the
	// changes outside spaces, including private changes, whose data the frontend must withhold.
	Who []Identity
	// Frontend is the name of the frontend. The server sets it for a plugin.
	Frontend string
}

// Position is a place in the change log: just before the change with this index in the transaction with this zxid. The
// index counts all changes of the transaction from 0, also those that a reader may not read.
type Position struct {
	Zxid  int64
	Index int
}

// PositionAfter returns the position after all changes of a transaction.
func PositionAfter(zxid int64) Position { return Position{Zxid: zxid + 1} }

// Before reports whether p comes before another position.
func (p Position) Before(other Position) bool {
	return p.Zxid < other.Zxid || p.Zxid == other.Zxid && p.Index < other.Index
}

// SubscriptionRequest acknowledges the changes of a reply, and asks for the next changes.
type SubscriptionRequest struct {
	Name  string
	Paths []string // the roots of the subtrees
	Pool  bool     // the processes of this subscription share the changes, in any order

	// Ack is SubscriptionPage.Ack of the process's last reply, and empty in its first request.
	Ack string
	// Unfinished, unless it is nil, is the first change of that reply that the process has not handled. The request then
	// acknowledges only the changes before it, and returns no changes.
	Unfinished *Position
	// Working keeps the changes from Unfinished on with this process, for another SubscriptionTimeout. Without it, any
	// process may get them at once.
	Working bool
	// Batch says that the process has tried all changes from Unfinished on, so that each counts as delivered.
	Batch bool
	// Undelivered says that the reply with Ack has reached no process. The request acknowledges nothing, and needs no other
	// field.
	Undelivered bool

	Max      int           // changes in the reply; with 0 the request only acknowledges
	MaxBytes int           // of their paths and data, with 200 for each change; the first change may exceed it; 0: 512 KiB
	Wait     time.Duration // for the first change

	// Start, unless it is nil, is the offset of a subscription that this request creates. It then begins without a gap.
	Start *Position
}

// SubscriptionPage is the reply to a SubscriptionRequest.
type SubscriptionPage struct {
	Ack     string
	Gap     bool // changes may be missing, so the process must read its nodes again; Changes is then empty
	Changes []Delivery

	// Outdated says that another process has got the changes of the request's Ack, and may have gone further. Outside a pool,
	// a gap follows.
	Outdated bool
}

// Delivery is a change for a subscriber. It has no Owner, Previous or Counted.
type Delivery struct {
	Change
	At         Position
	Time       int64 // of the transaction, in milliseconds since the Unix epoch
	Deliveries int   // 1 when a process gets the change for the first time
	Note       *Note // of the transaction, or nil; it is as private as the data
}

// SubscriptionAction says what a SubscriptionCommand does.
type SubscriptionAction string

// The actions.
const (
	ListSubscriptions  SubscriptionAction = "list"
	FindSubscription   SubscriptionAction = "find" // lists the subscriber's own subscription with Name, without its backlog
	RemoveSubscription SubscriptionAction = "remove"
	SkipChange         SubscriptionAction = "skip" // moves the offset behind the oldest unacknowledged change
	SeekSubscription   SubscriptionAction = "seek" // moves the offset to Zxid or Time
)

// SubscriptionCommand lists subscriptions, or changes one. After SkipChange and SeekSubscription, the subscriber gets a gap.
type SubscriptionCommand struct {
	Do SubscriptionAction

	All  bool   // lists the subscriptions of all subscribers; a plugin needs the grant streams
	Name string // lists only the subscriptions with this name

	ID   int64 // of the subscription to change
	Zxid int64 // the subscriber continues with this transaction
	Time int64 // if it is not 0: with the first change from this time on, in milliseconds since the Unix epoch
}

// The states of a subscription that needs attention.
const (
	SubscriptionMissed    = "missed_changes" // unread changes are lost, and the subscriber has not acknowledged the gap
	SubscriptionAbandoned = "abandoned"      // no process has used it for a day, or for an hour while changes were pending
	SubscriptionNearLimit = "near_limit"     // its unread changes take 80 % of the bytes that Grove keeps for it
	SubscriptionLagging   = "lagging"        // a change has waited for two minutes
)

// Subscription describes a subscription. Times are milliseconds since the Unix epoch.
type Subscription struct {
	ID       int64
	Account  string   // empty for the subscription of a frontend
	Limit    []string // the paths that the account's token may read, if the token is limited
	Frontend string   // empty for the subscription of an account
	Name     string
	Paths    []string
	Pool     bool

	Offset       Position // the subscriber has acknowledged all changes before it
	Pending      int      // changes that no process has got yet; a lower bound while a member still counts a long backlog
	Unacked      int      // changes that a process has got, and not acknowledged
	Deliveries   int      // of the oldest unacknowledged change
	OldestPath   string   // of that change; empty if there is none
	LastDelivery int64    // 0 if there was none
	State        string   // empty if all is well
}
