// Package watch records which session of a server watches which path, and turns changes of
// the tree into their events.
//
// It has the kinds of watches that ZooKeeper has. getData and exists leave a [Data] watch, and getChildren leaves a [Child]
// watch; these are used up by their first event. addWatch leaves a [Persistent] or a [Recursive] watch, which stays.
// [Table.Fire] turns one change of the tree into events and delivers them to the sessions that watch. [MissedEvent] decides
// which events the one-shot watches of a reconnecting client have missed. [Lasting] finds those of persistent and recursive
// watches in the feed.
//
// Watches of different kinds do not affect each other. In Apache ZooKeeper 3.8 a one-shot watch silently turns a persistent
// or recursive watch of the same client on the same path into a one-shot watch. Here it does not, on purpose.
//
// The table is pure: it has no goroutine, no clock, and no input or output, and the same calls give the same events in the
// same order. It has no lock either. Package core calls it under the lock of its state: Fire while a transaction is applied,
// Add while a read is answered. So a client never sees changed data before the event of a watch that it holds.
//
// Watches belong to a connection and are not replicated. Each node knows only the watches of the clients that it serves, and
// a client that reconnects registers its watches again.
//
// # Data structures
//
// Three slabs hold places, watchers and watches. A place is a path together with one kind of watch. A watch is 24 bytes
// without a pointer and is linked into two lists: that of its place and that of its watcher, each in the order of
// registration. So a change finds its watchers, and a closed connection its watches, without a search. A watch is removed
// from both lists in constant time, and a million watches are one object for the garbage collector.
//
// Paths and watchers are counted when they are added and removed, and are listed in an order that does not depend on a map.
//
// An event looks up the place of its path. Only for Recursive watches it looks up the nodes above too. Each watcher has the
// number of the last event that it received, so that it gets an event once, however many of its watches match.
package watch
