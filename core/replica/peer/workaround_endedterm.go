package peer

// Workaround: the goroutines with which a leader of hashicorp/raft replicates can outlive its term. They read the log
// without a lock while the next leader overwrites it. One message can then name an entry of the old log as the one before
// entries of the new log. A follower that is still in the old term accepts it, and keeps an entry that was never committed
// below entries that are. No later leader notices that.
//
// Without it a follower can apply an entry that was never committed. No issue of hashicorp/raft is known. Delete this file
// when raft ends these goroutines before it accepts entries.

// laterTerm returns the term of this node if it is later than that of a finished message, and otherwise 0. Raft raises its
// term before it changes the log for another leader, so with 0 the whole message comes from the log of its term.
func (t *Transport) laterTerm(term uint64) uint64 {
	if l := t.local.Load(); l != nil && l.CurrentTerm() > term {
		return l.CurrentTerm()
	}
	return 0
}
