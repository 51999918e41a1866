package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/internal/distance"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The first byte of a question to the leader. The follower was in the leader's term after its callers began to wait.
const (
	askIndex    = 1 // the answer is the read index, 8 bytes, big endian
	askDecision = 2 // the rest is for Config.Decide; the answer is the leader's commit index, likewise, and that of Decide
)

// longestReadPause bounds how late a waiting read notices a new leader or an outage.
const longestReadPause = 25 * time.Millisecond

var errBadAnswer = errors.New("the leader's answer cannot be read")

// reads brings this node up to date by raft's read index (the thesis, section 6.4).
type reads struct {
	ctx        context.Context // ends when the log is closed
	cfg        *Config
	raft       *raftNode
	port       *peer.Port
	store      *disk.Store
	fsm        *fsm
	leadership *leadership

	route      atomic.Pointer[readRoute] // nil: no leader. Only the router sets it
	memberList atomic.Uint64             // index of the newest member list that this node has begun to write
	helpers    sync.WaitGroup            // the goroutines of the quorums, which end with their route and the port
	rounds     rounds
}

// readRoute is the way of the reads to the leader of one term.
type readRoute struct {
	ctx    context.Context // ends with the route
	cancel context.CancelFunc
	leader leaderInfo
	alone  atomic.Uint64 // 1 + reads.memberList when this node was found to be the only voter; 0: it was not

	quorums   [maxRounds]*quorum         // on the leader; for the round in each slot
	indexes   [maxRounds]*peer.Questions // on a follower; likewise
	decisions *peer.Questions            // on a follower; for AskLeader
}

// Sync returns when this node has applied every entry that any node had applied before the call. It waits through elections
// until ctx ends. Its other errors say that the node has halted, has an outage or is closed.
func (l *Log) Sync(ctx context.Context) error { return l.reads.sync(ctx) }

// AskLeader returns what Config.Decide of the leader answers. The leader has led after the call began, and has applied all
// that any node had applied before. It may get the question twice. This node has then applied what the leader had. One
// goroutine at a time may call AskLeader, and the answer is valid until the next call.
func (l *Log) AskLeader(ctx context.Context, question []byte) ([]byte, error) {
	r := &l.reads
	route := r.route.Load()
	switch {
	case route == nil || r.raft.CurrentTerm() != route.leader.term:
		return nil, ErrNoLeader
	case route.leader.isSelf:
		return r.decide(ctx, route, r.cfg.ID, question)
	}
	answer, err := route.decisions.Ask(append([]byte{askDecision}, question...))
	if err != nil || len(answer) < 8 {
		return nil, cmp.Or(err, errBadAnswer)
	}
	return answer[8:], r.awaitIndex(route.ctx, binary.BigEndian.Uint64(answer))
}

func (r *reads) sync(ctx context.Context) error {
	if route := r.route.Load(); route != nil && route.leader.isSelf && r.isAlone(route) {
		index := r.index()
		if r.fsm.progress.reached.Load() >= index && r.raft.CurrentTerm() == route.leader.term {
			return nil
		}
	}
	next := r.rounds.join()
	select {
	case <-next.done:
		return next.err
	case <-ctx.Done():
		return ctx.Err()
	case <-r.ctx.Done():
		return errClosed
	}
}

// isAlone reports whether this leader is the only voter. Raft's list is costly to get, and lacks one that is being written.
func (r *reads) isAlone(route *readRoute) bool { return route.alone.Load() == 1+r.memberList.Load() }

// noteAppend is called before the node appends entries.
func (r *reads) noteAppend(entries []*raft.Log) {
	for _, entry := range entries {
		if entry.Type == raft.LogConfiguration {
			r.memberList.Store(entry.Index)
		}
	}
}

// index returns the leader's read index. After a stored notice a follower can apply an entry before the leader commits it.
func (r *reads) index() uint64 {
	if planted.Is("read-without-stored-notice") {
		return r.raft.CommitIndex()
	}
	return max(r.raft.CommitIndex(), r.leadership.noticed.Load())
}

// run makes rounds until ctx ends.
func (r *reads) run(ctx context.Context) { r.rounds.run(ctx, r.catchUp) }

// catchUp makes one round, with as many leaders as that takes.
func (r *reads) catchUp(ctx context.Context, slot int) error {
	for pause := firstPause; ; pause = min(2*pause, longestReadPause) {
		if route := r.route.Load(); route != nil && r.catchUpWith(route, slot) == nil {
			return nil
		}
		if err := cmp.Or(r.fsm.halt.err(), r.cfg.Outage()); err != nil {
			return err
		}
		if !sleep.For(ctx, pause) {
			return errClosed
		}
	}
}

func (r *reads) catchUpWith(route *readRoute, slot int) (err error) {
	var index uint64
	asked := time.Now()
	if route.leader.isSelf {
		index, err = r.confirmIndex(route, slot)
	} else {
		index, err = r.askForIndex(route, slot)
	}
	if err != nil {
		return err
	}
	r.rounds.noteRoundTrip(time.Since(asked))
	probe.Count(probe.ReadIndex)
	return r.awaitIndex(route.ctx, index)
}

func (r *reads) awaitIndex(ctx context.Context, index uint64) error {
	return r.fsm.progress.await(ctx, func() bool { return r.hasReached(index) })
}

// confirmIndex returns the read index on the leader.
func (r *reads) confirmIndex(route *readRoute, slot int) (uint64, error) {
	index, list := r.index(), r.memberList.Load()
	if r.raft.CommitIndex() >= list && areMajority(r.raft.servers(), r.cfg.ID) {
		route.alone.Store(1 + list)
	}
	if planted.Is("read-without-confirmation") {
		return index, nil
	}
	return index, route.quorums[slot].confirm()
}

// askForIndex returns the read index on a follower.
func (r *reads) askForIndex(route *readRoute, slot int) (uint64, error) {
	if r.raft.CurrentTerm() != route.leader.term {
		return 0, ErrNoLeader
	}
	return askReadIndex(route.indexes[slot])
}

func askReadIndex(leader *peer.Questions) (uint64, error) {
	answer, err := leader.Ask([]byte{askIndex})
	if err != nil || len(answer) != 8 {
		return 0, cmp.Or(err, errBadAnswer)
	}
	return binary.BigEndian.Uint64(answer), nil
}

// answer answers the question of a follower on the leader.
func (r *reads) answer(ctx context.Context, from string, term uint64, question []byte) ([]byte, error) {
	route := r.route.Load()
	if route == nil || !route.leader.isSelf || route.leader.term != term || !r.leadership.mayForward(from) {
		return nil, ErrNoLeader
	}
	if question[0] == askDecision {
		answer, err := r.decide(ctx, route, from, question[1:])
		return append(binary.BigEndian.AppendUint64(nil, r.raft.CommitIndex()), answer...), err
	}
	index := r.index()
	return binary.BigEndian.AppendUint64(nil, index), r.confirmFor(route, from)
}

// confirmFor returns nil if this node has led after a member's callers began to wait. If the two are a majority, that takes
// no message.
func (r *reads) confirmFor(route *readRoute, member string) error {
	var err error
	if !areMajority(r.raft.servers(), r.cfg.ID, member) {
		err = r.sync(route.ctx)
	}
	if err == nil && r.raft.CurrentTerm() != route.leader.term {
		err = ErrNoLeader
	}
	return err
}

// decide passes a question to Config.Decide on the leader.
func (r *reads) decide(ctx context.Context, route *readRoute, from string, question []byte) ([]byte, error) {
	if !planted.Is("decision-without-confirmation") {
		index := r.index()
		if err := r.confirmFor(route, from); err != nil {
			return nil, err
		}
		if err := r.awaitIndex(route.ctx, index); err != nil {
			return nil, err
		}
	}
	if r.cfg.Decide == nil {
		return nil, ErrNoLeader
	}
	return r.cfg.Decide(ctx, route.leader.term, question)
}

// follow makes the reads use a new leader, or none.
func (r *reads) follow(leader leaderInfo) {
	var route *readRoute
	if leader != (leaderInfo{}) {
		route = &readRoute{leader: leader}
		route.ctx, route.cancel = context.WithCancel(r.ctx)
		to := cluster.Member{ID: leader.id, Addr: leader.addr}
		route.decisions = r.port.Questions(route.ctx, to, leader.term)
		for slot := range maxRounds {
			route.indexes[slot] = r.port.Questions(route.ctx, to, leader.term)
			route.quorums[slot] = &quorum{ctx: route.ctx, running: &r.helpers, raft: r.raft, port: r.port, term: leader.term,
				asking: make(map[raft.Server]chan uint64), answers: make(chan confirmation, 8)}
		}
	}
	r.rounds.forgetDistance()
	if old := r.route.Swap(route); old != nil {
		old.cancel()
	}
}

// hasReached reports whether the state has the entries up to an index. The machine never gets raft's own entries, which
// follow each election. So hasReached skips those that are committed. A missing entry is in a snapshot of this state.
func (r *reads) hasReached(index uint64) bool {
	for p := &r.fsm.progress; ; {
		reached := p.reached.Load()
		if reached >= index {
			return true
		}
		if reached >= r.raft.CommitIndex() {
			return false
		}
		var next raft.Log
		err := r.store.GetLog(reached+1, &next)
		isOwn := err == nil && (next.Type == raft.LogNoop || next.Type == raft.LogBarrier)
		if !isOwn && !errors.Is(err, raft.ErrLogNotFound) || r.fsm.halt.err() != nil {
			return false
		}
		p.reached.CompareAndSwap(reached, reached+1)
	}
}

// maxRounds limits the rounds that run at a time. Each has a slot, with its own connections.
const maxRounds = distance.Steps + 2

// rounds groups the calls that wait for the read index. A call waits for the next round that begins. Rounds follow each
// other, unless their messages go far: then a round begins while earlier rounds wait for their answers.
type rounds struct {
	wanted signal // a round may be able to begin

	mu       sync.Mutex // guards all below
	next     *round     // nil while no call waits for another round
	busy     [maxRounds]bool
	waiting  []*round // have begun and are not done, oldest first
	distance distance.Estimate
}

// round is one search for the read index.
type round struct {
	done chan struct{} // closed when the state has reached the index, or err is set
	err  error
}

// join returns the next round that begins.
func (r *rounds) join() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
		r.wanted.send()
	}
	return r.next
}

// begin returns the round that begins now, or nil. It takes the first free slot, so that few connections stay in use.
func (r *rounds) begin() (next *round, slot int, gap time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slot = slices.Index(r.busy[:], false); r.next == nil || slot < 0 {
		return nil, 0, 0
	}
	next, r.next, r.busy[slot] = r.next, nil, true
	r.waiting = append(r.waiting, next)
	return next, slot, distance.Gap(r.distance.RoundTrip())
}

// end frees the slot of a round. Its result also answers the earlier rounds, which may wait for new connections.
func (r *rounds) end(ended *round, slot int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.busy[slot] = false
	answered := slices.Index(r.waiting, ended) + 1
	for _, earlier := range r.waiting[:answered] {
		earlier.err = err
		close(earlier.done)
	}
	r.waiting = slices.Delete(r.waiting, 0, answered)
}

// noteRoundTrip takes the time that a round has waited for other members.
func (r *rounds) noteRoundTrip(took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.distance.Note(took)
}

// forgetDistance is called when the leader changes.
func (r *rounds) forgetDistance() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.distance = distance.Estimate{}
}

// run calls search for each round, until ctx ends. It waits for the goroutines of overlapping rounds.
func (r *rounds) run(ctx context.Context, search func(ctx context.Context, slot int) error) {
	var overlapping sync.WaitGroup
	defer overlapping.Wait()
	for {
		select {
		case <-r.wanted:
		case <-ctx.Done():
			return
		}
		for {
			next, slot, gap := r.begin()
			if next == nil {
				break
			}
			if gap == 0 {
				r.end(next, slot, search(ctx, slot))
				continue
			}
			overlapping.Go(func() {
				r.end(next, slot, search(ctx, slot))
				r.wanted.send()
			})
			select {
			case <-time.After(gap):
			case <-next.done: // one slow round has made the gap too long, or ctx has ended
			}
		}
	}
}

// The pauses after which a read asks more members, or asks again.
const (
	firstPause   = 2 * time.Millisecond
	longestPause = 100 * time.Millisecond
)

// quorum proves that this node still leads in a term. One goroutine at a time may use it.
//
// Raft's VerifyLeader cannot do that. It also counts the reply to a message that left before the call, and the follower may
// have voted for another leader since.
type quorum struct {
	ctx     context.Context // ends with the leadership, and ends the goroutines
	running *sync.WaitGroup // counts them: one for each voter that was asked
	raft    *raftNode
	port    *peer.Port
	term    uint64

	round   uint64
	asking  map[raft.Server]chan uint64 // to the goroutine of a voter: the newest round. Of capacity one
	answers chan confirmation
	fastest []string // the majority of the last round
}

// confirmation says that a voter was in the term after a round began.
type confirmation struct {
	voter string
	round uint64
}

// confirm returns nil when a majority has been in the term after the call began. It first asks only the majority of the last
// round.
func (q *quorum) confirm() error {
	q.round++
	inTerm, servers, pause := []string{q.raft.id}, q.raft.servers(), firstPause
	timer := time.NewTimer(pause)
	defer timer.Stop()
	q.ask(servers, func(id string) bool { return q.fastest == nil || slices.Contains(q.fastest, id) })
	for !areMajority(servers, inTerm...) {
		select {
		case c := <-q.answers:
			if c.round == q.round {
				inTerm = append(inTerm, c.voter)
			}
		case <-timer.C:
			servers, pause = q.raft.servers(), min(2*pause, longestPause)
			q.ask(servers, func(id string) bool { return !slices.Contains(inTerm, id) })
			timer.Reset(pause)
		case <-q.ctx.Done():
			return ErrNoLeader
		}
	}
	if q.fastest = inTerm; q.raft.CurrentTerm() != q.term {
		return ErrNoLeader
	}
	return nil
}

// ask passes the round to the goroutines of some of the other voters.
func (q *quorum) ask(servers []raft.Server, chosen func(id string) bool) {
	for _, s := range servers {
		if id := string(s.ID); s.Suffrage != raft.Voter || id == q.raft.id || !chosen(id) {
			continue
		}
		rounds := q.asking[s]
		if rounds == nil {
			rounds = make(chan uint64, 1)
			q.asking[s] = rounds
			q.running.Go(func() { q.askVoter(cluster.Member{ID: string(s.ID), Addr: string(s.Address)}, rounds) })
		}
		select {
		case <-rounds:
		default:
		}
		rounds <- q.round
	}
}

// askVoter asks one voter for each round, until ctx ends.
func (q *quorum) askVoter(voter cluster.Member, rounds <-chan uint64) {
	stream := q.port.Questions(q.ctx, voter, q.term)
	for answered := uint64(0); ; {
		var round uint64
		select {
		case round = <-rounds:
		case <-q.ctx.Done():
			return
		}
		if round == answered {
			continue
		}
		if stream.InTerm() != nil {
			sleep.For(q.ctx, longestPause)
			continue
		}
		answered = round
		select {
		case q.answers <- confirmation{voter.ID, round}:
		case <-q.ctx.Done():
		}
	}
}
