// Package subscriptions holds the durable subscriptions: who reads which subtrees of the change log, how far, and which
// process has which changes now. It is part of the state in core/state/fsm, so it has no clock, goroutine, I/O or
// randomness. Package subscribers proposes the records that change it, and package unread reads the changes themselves.
//
// # Claims
//
// A process gets changes only after the log has given it a [Claim] on their range. Its acknowledgement removes the claim.
// After [sdk.SubscriptionTimeout] without a renewal, another process may take the claim over. Outside a pool only the
// first claim can be held, which keeps the processes of one subscription in order. A gap is a claim too.
//
// For example, with the processes A and B and the changes 10 and 20:
//
//	A takes 10, and stalls     claims: 10 (A)
//	B takes over after 5 s     claims: 10 (B)    deposed: A's claim
//	B finishes 10 and 20       claims: none
//	A acknowledges 10          claims: gap (A)   A may have overwritten the result of 20
//
// # Idle subscriptions
//
// The table looks up the path of every change. A subscription that has read all changes of its subtrees is idle, and its
// offset jumps to the next change there. So an idle subscription writes nothing, needs no part of the change log, and gets
// no gap, however much other subtrees change.
//
// # Format
//
// A record has a [Command] as JSON. A snapshot has a length of 8 bytes, big-endian, and then an [Image] as JSON.
package subscriptions
