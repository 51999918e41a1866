// Package fanout reads the change log once for all readers of a member that wait at its end, so that a write costs only
// the readers that want it.
//
// Each reader has a [Feed], and names the subtrees that it wants:
//
//  1. While those subtrees change, the Feed is awake. It reads from the core with the reader's identities and at the
//     reader's pace. So only the core decides who may read a change, and a slow reader delays no other.
//  2. When only other nodes change, the Feed closes its feed of the core, and sleeps at the member's [Hub].
//  3. The Hub has one feed while any Feed sleeps. It asks the core only for the subtrees of the sleepers.
//  4. For each change, the Hub looks up who wants its path, and wakes those. They continue directly before that change.
//
// [Subscribers] takes the subtrees of a Feed from the subscriptions of a NATS account. The Hub checks them after it has read
// a batch and before it moves past it, so a subscription gets every change that is written after it.
//
// # Goroutines
//
// A Hub has one for its feed, which ends when the last sleeper wakes or is closed.
package fanout
