// Package learner attaches to a live ZooKeeper ensemble as an observer does, and gives what
// the leader sends: a copy of the tree with its sessions, then every committed transaction.
//
// An observer has no vote and acknowledges no proposals, so it cannot hold up the ensemble. The leader accepts one that is
// not in its configuration. Only the leader listens on its quorum port, and that is how it is found. Ensembles of ZooKeeper
// 3.5 to 3.10 are understood.
//
// # Protocol
//
// Both sides send packets: type (int32), zxid (int64), data (a buffer), and a list of identities, which is always null here.
//
//	observer                     leader
//	OBSERVERINFO  id, version
//	                             LEADERINFO  first zxid of its epoch
//	ACKEPOCH      last zxid
//	                             DIFF, SNAP with the tree and a signature, or TRUNC
//	                             committed transactions, each as a PROPOSAL and a COMMIT
//	                             NEWLEADER
//	ACK
//	                             committed transactions, each as an INFORM, from here on
//	                             UPTODATE
//	PING                         PING, every half tick
//
// The observer sends the last zxid that it has, and the leader decides what it lacks. After TRUNC the observer would have to
// undo transactions; it connects again and asks for everything instead.
//
// # The end of an ensemble
//
// The leader sends its configuration with NEWLEADER and with each reconfiguration. From that the observer knows the voting
// servers, with their groups and weights ([Quorum]). A server has stopped only if its machine refuses connections to its
// election port. A reconfiguration that is not committed needs no attention: until then, the servers still need a quorum
// of the old configuration.
//
// The package starts no goroutine that is left when a function returns.
package learner
