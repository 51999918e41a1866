package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// Nats-server syncs its raft logs only every few seconds. After a power cut a majority may therefore elect a leader that
// lacks entries which another server has already applied. That server refuses to undo them, and ignores the leader from then
// on. Nats-server also does not notice that a copy has lost messages while its raft log is intact.
//
// So each member compares its own copies with their leaders. If one differs and makes no progress, the member stops its
// server, deletes that copy, and starts the server again, which then fetches the copy from the leader.

const (
	stuckChecks = 6                // in a row, before a copy counts as broken; a count, so that a paused process deletes nothing
	maxChecks   = 300              // the same, after many repairs in a row
	repairsCalm = 10 * time.Minute // a repair after this long is not one of a row
)

// brokenCopy is the reason for a restart that deletes a copy.
type brokenCopy struct {
	what     string
	problem  string
	group    string // its raft group
	account  string // of NATS
	stream   string // "" for the meta group
	consumer string // "" for a stream or the meta group
}

func (b *brokenCopy) Error() string { return fmt.Sprintf("its copy of %s %s", b.what, b.problem) }

// IsRepair reports whether [Member.Watch] has ended its context because the server must restart without a broken copy.
func IsRepair(err error) bool {
	_, ok := errors.AsType[*brokenCopy](err)
	return ok
}

// repairs remembers broken copies across the restart of the server.
type repairs struct {
	due    []*brokenCopy
	checks int // how many checks the last repair has waited for
	last   time.Time
}

// requiredChecks returns how many checks in a row must find a copy stuck. The number doubles with each repair of a row, so
// that a slow machine gets the time to fetch a copy.
func (r *repairs) requiredChecks(now time.Time) int {
	if now.Sub(r.last) >= repairsCalm {
		return stuckChecks
	}
	return min(2*r.checks, maxChecks)
}

// schedule records the copies that the next start deletes.
func (r *repairs) schedule(broken []*brokenCopy, now time.Time) {
	r.due, r.checks, r.last = broken, r.requiredChecks(now), now
}

// run deletes the broken copies. The server must not be running.
func (r *repairs) run(d dirs) error {
	for _, b := range r.due {
		if err := d.removeCopy(b.group, b.account, b.stream, b.consumer); err != nil {
			return fmt.Errorf("store_dir: %w", err)
		}
	}
	r.due = nil
	return nil
}

// suspect is a copy that differs from its leader. Two checks find equal suspects only if the copy has made no progress.
type suspect struct {
	group    string
	position [2]uint64 // term and index of its raft log, or last sequence and number of its messages
	stream   string    // set if the messages differ, and not the raft log
	ahead    bool      // it has messages that the leader lacks
}

// inspector finds the broken copies of one NATS account at one server. One goroutine at a time uses it.
type inspector struct {
	account  string
	cluster  *Cluster
	js       jetstream.JetStream
	required int             // checks in a row
	seen     map[suspect]int // in how many checks in a row
}

// check returns the copies that must be deleted. It finds none unless the leaders answer, so a server that is cut off
// keeps what it has.
func (in *inspector) check(ctx context.Context) (broken []*brokenCopy, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	before := in.seen
	in.seen = map[suspect]int{}
	suspects, err := in.differingStreams(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range append(suspects, in.stuckLogs()...) {
		in.seen[s] = before[s] + 1
		switch {
		case in.seen[s] < in.required:
		case s.stream == "":
			broken = append(broken, in.describe(s.group)...)
		case s.ahead: // the leader has lost messages, and finds that as a follower
			err = errors.Join(err, MoveLead(ctx, in.js, s.stream, in.cluster.self))
		default:
			broken = append(broken, &brokenCopy{what: "stream " + s.stream, problem: "lacks messages", group: s.group, stream: s.stream})
		}
	}
	for _, b := range broken {
		b.account = in.account
		if id, isStreamAccount := embedded.StreamID(in.account); isStreamAccount {
			b.what += fmt.Sprintf(" (%d in 'grove stream list')", id)
		}
	}
	return broken, err
}

// stuckLogs returns the raft groups in which this server has a leader but no entry of that leader's term. Every leader
// begins its term with an entry.
func (in *inspector) stuckLogs() (suspects []suspect) {
	accounts := []string{in.account}
	if in.account == server.DEFAULT_GLOBAL_ACCOUNT {
		accounts = append(accounts, server.DEFAULT_SYSTEM_ACCOUNT)
	}
	for _, account := range accounts {
		for name, g := range in.cluster.server.RaftGroups(account) {
			if g.Leader != "" && g.Leader != g.ID && g.PIndex > 0 && g.PTerm < g.Term {
				suspects = append(suspects, suspect{group: name, position: [2]uint64{g.PTerm, g.PIndex}})
			}
		}
	}
	return suspects
}

// differingStreams returns the streams of which this server should have a copy, and has other messages than the leader.
func (in *inspector) differingStreams(ctx context.Context) (suspects []suspect, err error) {
	own, err := in.ownStreams(server.JSzOptions{})
	if err != nil {
		return nil, err
	}
	streams, err := askStreams(ctx, in.js)
	for _, stream := range streams {
		info := stream.CachedInfo()
		if info.Cluster == nil || info.Cluster.Leader == "" ||
			!slices.ContainsFunc(info.Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return p.Name == in.cluster.self }) {
			continue
		}
		var state server.StreamState
		if i := slices.IndexFunc(own, func(s server.StreamDetail) bool { return s.Name == info.Config.Name }); i >= 0 {
			state = own[i].State
		}
		if state.LastSeq != info.State.LastSeq || state.Msgs != info.State.Msgs {
			suspects = append(suspects, suspect{
				group: info.Cluster.RaftGroup, stream: info.Config.Name, position: [2]uint64{state.LastSeq, state.Msgs},
				ahead: state.LastSeq >= info.State.LastSeq && state.Msgs > info.State.Msgs,
			})
		}
	}
	return suspects, err
}

// ownStreams returns the streams as this server has them.
func (in *inspector) ownStreams(options server.JSzOptions) (streams []server.StreamDetail, err error) {
	return embedded.LocalStreams(in.cluster.server.NATS, in.account, options)
}

// describe returns the copy that a raft group replicates, or nothing if that has just been deleted.
func (in *inspector) describe(group string) []*brokenCopy {
	const problem = "does not follow its leader"
	if group == embedded.MetaGroup {
		return []*brokenCopy{{what: "the list of streams", problem: problem, group: group}}
	}
	streams, _ := in.ownStreams(server.JSzOptions{Consumer: true, RaftGroups: true}) // the next check tries again
	for _, s := range streams {
		if s.RaftGroup == group {
			return []*brokenCopy{{what: "stream " + s.Name, problem: problem, group: group, stream: s.Name}}
		}
		for _, c := range s.ConsumerRaftGroups {
			if c.RaftGroup == group {
				return []*brokenCopy{{what: "consumer " + c.Name, problem: problem, group: group, stream: s.Name, consumer: c.Name}}
			}
		}
	}
	return nil
}
