package replica

import (
	"context"
	"errors"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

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
