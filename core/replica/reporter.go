package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// reportInterval is the time between two confirmations for which a node asks the leader.
const reportInterval = 500 * time.Millisecond

// reporter sends the reports of this node to the leader, and learns from the confirmations how recent its data are.
type reporter struct {
	raft       *raftNode
	port       *peer.Port
	fsm        *fsm
	leadership *leadership
	reads      *reads
	caughtUp   signal // the router's; gets a signal when stale data become recent

	link   atomic.Pointer[leaderLink] // nil unless this node has a route to another one. Only the router sets it
	wanted signal                     // a new route needs a confirmation

	machineReported atomic.Pointer[time.Time] // when the machine has sent its last confirmed report

	mu        sync.Mutex // guards all below
	confirmed time.Time  // when the last confirmed report was sent
	recent    time.Time  // this node has applied what the leader had applied at this time
	targets   []target   // of later confirmations, oldest first
}

// target is an entry that the leader had at a time.
type target struct {
	at    time.Time
	index uint64
}

// Confirm passes a report to Machine.Report of the leader, unless it is empty. It returns nil when the leader has got the
// report, and no other node was elected before the call. It gives up after a few seconds.
func (l *Log) Confirm(ctx context.Context, report []byte) error {
	if len(report) > MaxRecord {
		return ErrTooLarge
	}
	sent := time.Now()
	err := l.reporter.confirm(ctx, report)
	if err == nil {
		l.reporter.machineReported.Store(&sent)
	}
	return err
}

// IsRecent reports whether this node has applied everything that the leader had applied 3 s ago, times Config.Scale.
func (l *Log) IsRecent() bool { return l.reporter.isRecent() }

func (r *reporter) isRecent() bool {
	_, recent := r.times()
	return !r.isStale(recent)
}

func (r *reporter) isStale(at time.Time) bool { return time.Since(at) >= r.raft.scale.Of(staleTimeout) }

// run sends an empty report when the machine sends none, until ctx ends.
func (r *reporter) run(ctx context.Context) {
	ticker := time.NewTimer(sleep.ToNext(reportInterval))
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wanted:
		case <-ticker.C:
			ticker.Reset(sleep.ToNext(reportInterval))
			// A machine with the same interval sends its next report at this very moment.
			if last := r.machineReported.Load(); last != nil && time.Since(*last) < reportInterval+watchInterval {
				continue
			}
		}
		_ = r.confirm(ctx, nil) // the watchdog notices when confirmations fail
	}
}

// confirm implements Log.Confirm.
func (r *reporter) confirm(ctx context.Context, report []byte) (err error) {
	t := target{at: time.Now()}
	if p := r.leadership.proposer.Load(); p != nil {
		_, err = r.leadership.confirmReport(ctx, r.raft.id, p.term, report)
	} else if link := r.link.Load(); link != nil {
		t.index, err = link.confirm(ctx, report)
		if err == nil && t.index == 0 && !r.isRecent() { // the leader has applied nothing since its snapshot
			t.index, err = link.readIndex(ctx)
			r.reads.hasReached(t.index) // skips raft's own entries
		}
	} else {
		err = ErrNoLeader
	}
	if err == nil {
		r.note(t)
	}
	return err
}

// note takes a confirmation. It forgets the targets that are too old to make the data recent.
func (r *reporter) note(t target) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.at.After(r.confirmed) {
		r.confirmed = t.at
	}
	r.targets = append(r.targets, t)
	r.passTargets()
	r.targets = slices.DeleteFunc(r.targets, func(old target) bool { return t.at.Sub(old.at) > r.raft.scale.Of(staleTimeout) })
}

// passTargets removes the targets that this node has reached. The caller holds mu.
func (r *reporter) passTargets() {
	before, applied := r.recent, r.fsm.progress.reached.Load()
	r.targets = slices.DeleteFunc(r.targets, func(t target) bool {
		if applied >= t.index && t.at.After(r.recent) {
			r.recent = t.at
		}
		return applied >= t.index
	})
	if r.recent != before && r.isStale(before) {
		r.caughtUp.send()
	}
}

// times returns the fields confirmed and recent.
func (r *reporter) times() (confirmed, recent time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.passTargets()
	return r.confirmed, r.recent
}

// wasRecent reports whether this node has caught up with a leader since its start.
func (r *reporter) wasRecent() bool {
	_, recent := r.times()
	return !recent.IsZero()
}

// follow makes the reporter use a new route to another node, or none.
func (r *reporter) follow(leader leaderInfo, records *peer.Forwarder) {
	var link *leaderLink
	if records != nil {
		link = newLeaderLink(r.port, leader, records, r.raft.scale.Of(staleTimeout))
	}
	if old := r.link.Swap(link); old != nil {
		old.close()
	}
}

var errRecordsStuck = errors.New("the leader confirms reports, and gets nothing on the stream of records")

// leaderLink carries the reports of a follower to the leader of one term, for as long as the follower has one route.
type leaderLink struct {
	port    *peer.Port
	leader  cluster.Member
	term    uint64
	records *peer.Forwarder
	timeout time.Duration   // for which the stream of records may stand still
	ctx     context.Context // ends with close
	cancel  context.CancelFunc

	turn      chan struct{}      // of capacity one: held during a report, and guards all below
	stream    *peer.ReportStream // nil before the first report, and after an error
	forwarded uint64             // of the last confirmation
	moved     time.Time          // when the stream of records was last seen to work
}

func newLeaderLink(port *peer.Port, leader leaderInfo, records *peer.Forwarder, timeout time.Duration) *leaderLink {
	k := &leaderLink{port: port, leader: cluster.Member{ID: leader.id, Addr: leader.addr}, term: leader.term, records: records, timeout: timeout}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	k.turn = make(chan struct{}, 1)
	return k
}

// close ends a report that is under way, and closes the stream.
func (k *leaderLink) close() {
	k.cancel()
	k.turn <- struct{}{}
	k.closeStream()
}

func (k *leaderLink) closeStream() {
	if k.stream != nil {
		k.stream.Close()
		k.stream = nil
	}
}

// confirm sends a report, and returns the index of an entry that the leader has applied.
func (k *leaderLink) confirm(ctx context.Context, report []byte) (index uint64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(k.ctx, cancel)()
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return 0, ErrNoLeader
	}
	if !k.records.Ready() {
		return 0, ErrNoLeader
	}
	if k.stream == nil {
		if k.stream, err = k.port.DialReports(ctx, k.leader, k.term); err != nil {
			return 0, err
		}
	}
	return k.send(ctx, report)
}

// readIndex asks the leader for its read index.
func (k *leaderLink) readIndex(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	defer context.AfterFunc(k.ctx, cancel)()
	return askReadIndex(k.port.Questions(ctx, k.leader, k.term))
}

// send sends a report on the stream. It breaks the route if the leader has got no byte of the waiting records for some time.
func (k *leaderLink) send(ctx context.Context, report []byte) (index uint64, err error) {
	queued := k.records.Queued()
	c, err := k.stream.Send(ctx, report)
	if err != nil {
		k.closeStream()
		k.moved = time.Time{}
		return 0, err
	}
	if c.Forwarded >= queued || c.Forwarded != k.forwarded || k.moved.IsZero() {
		k.forwarded, k.moved = c.Forwarded, time.Now()
	}
	if time.Since(k.moved) >= k.timeout {
		k.records.Break(errRecordsStuck)
		return 0, errRecordsStuck
	}
	return c.Applied, nil
}
