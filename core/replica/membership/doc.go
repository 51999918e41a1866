// Package membership decides which nodes belong to the cluster and which of them vote.
//
// raft's configuration in the log is the member list. The leader changes it, one change at a time, and any node passes a
// request for a change on to the leader. A change can name the member list on which it rests, by its index, and is refused
// when another change came first. The leader refuses to remove a voter when the remaining voters would not be a working
// majority.
//
// How a node comes into the cluster depends on its data folder and its configuration ([Node.Begin]):
//
//   - With a log, it continues as the member that it was, perhaps at a new address (addresses.go).
//   - With a log that a restore has just written, it founds a new cluster with the other restored members (restored.go).
//   - Without a log and alone, it bootstraps a cluster of one, unless a cluster calls it by its name, or it has had
//     other voters (lastvoters.go).
//   - Without a log and with a list of members, it asks all of them whether they have data. If none has, they agree on
//     a random id and bootstrap the cluster together (bootstrap.go). If one has, this node lost its data folder: it learns
//     the id from the others, and the leader takes it back (rejoin.go).
//   - With addresses to join, it asks those members to add it.
//   - Without a log and with an outdated configuration, it returns to the cluster that calls it (called.go).
//   - As a pod of a StatefulSet, it follows what the API server says (pod.go).
//
// A node that is added is an observer first and gets its vote when it has copied nearly all of the log. Otherwise a majority
// could need a voter that is still copying, and nothing would be committed meanwhile.
//
// [Node] passes each call to one of its parts:
//
//	type         file          job
//	local        local.go      know the configuration and the member list, and answer questions about this node
//	asker        asker.go      ask the other members, and find the leader
//	joiner       begin.go      join, bootstrap or return, and get the vote
//	founder      restored.go   agree with the other restored members on a new cluster
//	pod          pod.go        the same for a pod of a StatefulSet
//	scaler       scaler.go     remove the pods that a StatefulSet no longer has
//	changer      change.go     on the leader: change the members, one change at a time
//	leavers      leaving.go    on the leader: keep removed members up to date for a while
//	addressBook  addresses.go  bring new addresses into the log
//	leaderWatch  removed.go    find out why this node has no leader
//
// The joiner or the pod, the address book and the watch each have a goroutine from [Node.Start] until [Node.Stop] at the
// latest.
package membership
