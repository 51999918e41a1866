package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/timescale"
)

// raftNode is this node's instance of hashicorp/raft, with the calls that the library lacks.
type raftNode struct {
	*raft.Raft // nil until start
	id         string
	logger     *slog.Logger
	scale      timescale.Scale // Config.Scale

	tuning sync.Mutex // held while raft's settings are read and written back

	shutdown sync.Once
	ends     chan struct{} // closed when raft is told to shut down
	ended    raft.Future   // the outcome; set before ends is closed
}

// leaderInfo is what raft says about the leader. Without a known leader, both isSelf and id are zero.
type leaderInfo struct {
	term     uint64
	isSelf   bool   // this node leads
	id, addr string // another node leads
}

// currentLeader asks raft who leads. Raft has no call for all parts at once; if the term and the state are the same before
// and after, the leader belongs to them.
func (r *raftNode) currentLeader() leaderInfo {
	for {
		term, state := r.CurrentTerm(), r.State()
		addr, id := r.LeaderWithID()
		if term != r.CurrentTerm() || state != r.State() {
			continue
		}
		switch {
		case state == raft.Leader:
			return leaderInfo{term: term, isSelf: true}
		case state == raft.Follower && string(id) != r.id:
			return leaderInfo{term: term, id: string(id), addr: string(addr)}
		}
		return leaderInfo{term: term}
	}
}

// observe sends a signal now, and whenever raft's state, leader or members may have changed.
func (r *raftNode) observe(changed signal) {
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation, raft.PeerObservation:
			changed.send()
		}
		return false // nothing is sent to a channel
	}))
	changed.send()
}

// servers returns the members in raft's terms.
func (r *raftNode) servers() []raft.Server { return r.GetConfiguration().Configuration().Servers }

func (r *raftNode) isOtherMember(id string) bool { return id != r.id && hasServer(r.servers(), id) }

func hasServer(servers []raft.Server, id string) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == raft.ServerID(id) })
}

// writeSnapshot implements Log.Snapshot.
func (r *raftNode) writeSnapshot() error {
	if err := r.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// tune changes raft's settings while it runs.
func (r *raftNode) tune(change func(*raft.ReloadableConfig)) error {
	r.tuning.Lock()
	defer r.tuning.Unlock()
	settings := r.ReloadableConfig()
	change(&settings)
	return r.ReloadConfig(settings)
}

// end tells raft to shut down. The future must be waited for only when the port is closed.
func (r *raftNode) end() raft.Future {
	r.shutdown.Do(func() {
		r.ended = r.Shutdown()
		close(r.ends)
	})
	return r.ended
}
