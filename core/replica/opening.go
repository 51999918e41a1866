package replica

import "github.com/grove-coordination/grove/core/replica/batch"

// Opener is a Machine that may need an entry at the beginning of a term.
type Opener interface {
	// FirstRecords returns the records of that entry, or none. The leader calls it before Lead, when it has applied all
	// earlier entries. now is the time of the entry, in Unix milliseconds. The entry gets no Config.Stamp.
	FirstRecords(term uint64, now int64) [][]byte
}

// openTerm applies everything that was committed before the term of this leader, and then the first entry of an Opener.
// It reports whether this node can begin to serve.
func (r *router) openTerm(now leaderInfo) bool {
	leads := func() bool { return r.fsm.halt.err() == nil && r.raft.currentLeader() == now }
	if err := r.raft.Barrier(0).Error(); err != nil || !leads() {
		return false
	}
	opener, ok := r.fsm.machine.(Opener)
	if !ok {
		return true
	}
	millis := r.cfg.Now().UnixMilli()
	records := opener.FirstRecords(now.term, millis)
	if len(records) == 0 {
		return true
	}
	entry := batch.New(0, now.term)
	batch.SetTime(entry, millis)
	for _, record := range records {
		entry = batch.AppendRecord(entry, record)
	}
	err := r.raft.Apply(entry, 0).Error()
	return err == nil && leads()
}
