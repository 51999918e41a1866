// Package hostreport lets the hosts that copy a subtree to files say what they have applied, and lets others wait for that.
//
// A [Reporter] joins a recipes.Group, with a [Record] in JSON as its data. Its node is NAME@SESSION, so a restarted host
// does not wait for its old session, and no host hides another host of the same name. A [Judge] tells the state of a host,
// and a [Wait] follows the group after a change. The console's hosts.js repeats the rules of Judge. Other programs
// write the same record, so the manual's files-reference.md describes it.
//
// A version is a zxid up to which a host's copy has every change. A host has a change if its version is at least the zxid of
// that change. So a reader compares the version with the subtree's last change, and needs nothing from the writer.
//
// The package starts no goroutine that outlives a call. The Reporter has the only lock.
package hostreport
