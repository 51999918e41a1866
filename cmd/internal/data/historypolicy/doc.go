// Package historypolicy creates, deletes and lists the policies that say of which subtrees the server keeps a history. The
// commands grove history on, off and list call it. It reads and writes nodes as every ZooKeeper client can.
//
// It does not touch the history itself: core/state/history records it, and sdk/history reads and restores it.
package historypolicy
