// Package admit decides whether a write is accepted. On the server that receives the write,
// before the write enters the log, it runs the validators whose rules match.
//
// A rule is the node /grove/validators/<name> with a schema, an expression or a built-in validator (see package native), or
// with the digest of a module. A module is stored in chunks below /grove/modules/<sha256>. So any ZooKeeper client can
// install them, and they are replicated, versioned and protected by ACLs like other nodes. The [Door] of each node learns
// of every change from Apply and keeps compiled validators for the rules in force.
//
// # Why a verdict is never out of date
//
// Every write carries the version of the rules that judged it. Apply refuses a write with another version, on all nodes
// alike, and the node that sent it judges it again. So every write that is applied was judged by the rules in force. Modules
// never run in Apply, so nothing that a module does can make two nodes differ.
//
// A rule can show its module more than the write: the nodes that the write changes (reads: old), or any node (reads: tree).
// Everything that the module read is sent with the write as guards, and Apply compares them too. So an accepted write rests
// on the tree as it is when the write is applied. A refusal is not sent to Apply. It rests on the tree of this node at one
// moment, which may be older than that of other nodes, but includes the earlier writes of the session. A client that must
// not be refused because of old data sends sync first.
//
// In a multi, a module sees only the operations that the rule matches. "Old" is the node that an operation changes, after
// the earlier operations of the multi. The validator can read the tree before the whole write, and the tree after
// it, which is computed from the same guarded reads. Parameters are guarded too. A sequential create changes no node and
// has no guards, not even for the counter of its parent. If an operation of a multi may change the node that an earlier
// sequential create makes, its old node is unknown. The rule refuses such a multi.
//
// # Order of errors
//
// A refusal comes before every error of the tree: NoNode, NodeExists, BadVersion, NoAuth. ZooKeeper also returns
// BADARGUMENTS first, because it is about the request and not about the tree. In a multi, the refused operation has the code
// of the refusal, like any operation that fails.
//
// The tree's answer cannot come first. It is known only when the write is applied, after earlier writes of the session. A
// write that skipped its check because the tree would refuse it at the moment could be accepted by then. So a rule should
// not refuse what the tree refuses: a validator that reads the old node accepts a set of a node that does not exist.
//
// Writes of rules are an exception: a client without permission to write the rule gets NoAuth before a module is compiled.
// The other is a write that roles forbid, which core/limits/gate refuses before it comes here.
//
// # Super
//
// Writes of the super identity are judged like all others, unless the rule has "super": "bypass". Then the module does not
// run for them. Each such operation that the rule matches is recorded: in the log, in the counts of the rule, and among the
// denials with the mark "bypassed". To remove a bad rule no bypass is needed, because writes of rules are not judged by
// rules.
//
// # Unused modules
//
// [Orphans] finds the modules below /grove/modules that no rule names and no client has changed for an hour, including half
// uploaded ones. The leader removes them.
//
// # Modules that fail
//
// If a module fails, the on_error of the rule decides about that write alone. A module that judges other writes is not
// quarantined, however often a client sends data on which it fails.
//
// After 16 failures in a row, with no verdict between them, the module is quarantined on this node until it judges a write
// or the rule changes. In a quarantine it runs for one write after the other, with pauses that leave it a tenth of a
// processor. The first write that it can judge ends the quarantine. A write waits up to two seconds for its turn. If the
// turn comes later, the write is refused, or judged at once if on_error is allow. Only the sessions on whose writes the
// module has failed take turns.
//
// # Writes that are never judged
//
// Sync, the end of sessions, nodes that the server deletes itself, and everything below /zookeeper and /grove: a bad module
// must be removable. Writes of rules are checked instead. The node that receives one refuses it unless the module is
// complete, compiles and accepts its settings.
//
// # Goroutines and locks
//
// Judge runs on the goroutines of its callers. A rule whose module is not compiled on this node is compiled by another
// goroutine, which Close waits for. Writes that match the rule wait up to a minute, or up to five seconds if on_error is
// allow. At most four modules are compiled at a time: one for the rules in force, one for rules that are being checked, and
// the same for all spaces together.
//
// Door.mu guards the compiled validators, the denials, and every change of the rules; breaker.mu guards the failures of one
// rule. No module runs while one of them is held.
package admit
