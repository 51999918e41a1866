package lease

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

var errOver = fmt.Errorf("%w: the leader has not confirmed the session within its timeout", sdk.ErrSessionClosed)

// Log is the replicated log of this server.
type Log interface {
	// Confirm gives the leader a report, and returns nil when the leader has read it and has led after the call began.
	// The first result has no meaning.
	Confirm(ctx context.Context, report []byte) error
	// IsRecent reports whether this server has applied what the leader had applied a moment ago.
	IsRecent() bool
}

// Renewer renews the leases of the sessions on this server.
type Renewer struct {
	log       Log
	tick      time.Duration
	start     time.Time
	confirmed atomic.Int64  // when the last confirmed report was sent
	wanted    chan struct{} // of capacity one: a request waits for a report
	elected   chan struct{} // of capacity one: the server has a new leader

	mu       sync.Mutex // guards all below
	leases   map[*Lease]struct{}
	urgent   []*Lease      // of the sessions whose requests wait
	reported chan struct{} // closed and replaced at the end of each report
}

// NewRenewer returns a renewer that reports once in a tick.
func NewRenewer(log Log, tick time.Duration) *Renewer {
	return &Renewer{
		log: log, tick: tick, start: time.Now(), wanted: make(chan struct{}, 1), elected: make(chan struct{}, 1),
		leases: make(map[*Lease]struct{}), reported: make(chan struct{}),
	}
}

func (k *Renewer) now() time.Duration { return time.Since(k.start) }

// Add returns the lease of a session that the log has opened or resumed. The request entered the log after proposed.
func (k *Renewer) Add(s Session, id int64, timeout time.Duration, proposed time.Time) *Lease {
	l := &Lease{renewer: k, session: s, id: id, timeout: timeout}
	l.renewed.Store(int64(proposed.Sub(k.start)))
	k.mu.Lock()
	defer k.mu.Unlock()
	k.leases[l] = struct{}{}
	return l
}

func (k *Renewer) remove(l *Lease) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.leases, l)
}

func (k *Renewer) all() []*Lease {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.AppendSeq(make([]*Lease, 0, len(k.leases)), maps.Keys(k.leases))
}

// hurry has a session reported before the next tick, and returns nextReport.
func (k *Renewer) hurry(l *Lease) <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.urgent = append(k.urgent, l)
	select {
	case k.wanted <- struct{}{}:
	default:
	}
	return k.reported
}

// nextReport returns a channel that is closed when a report ends.
func (k *Renewer) nextReport() <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reported
}

func (k *Renewer) takeUrgent() (urgent []*Lease) {
	k.mu.Lock()
	defer k.mu.Unlock()
	urgent, k.urgent = k.urgent, nil
	return urgent
}

// Run reports sessions and closes connections until ctx ends.
func (k *Renewer) Run(ctx context.Context) {
	var closing sync.WaitGroup
	defer closing.Wait()
	closing.Go(func() { k.closeConnections(ctx) })
	ticker := time.NewTimer(sleep.ToNext(k.tick))
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.wanted:
			k.report(ctx, k.takeUrgent())
		case <-k.elected:
			confirmed := k.report(ctx, k.heard())
			if !confirmed { // a new leader takes reports a moment after it has begun to serve
				sleep.For(ctx, k.tick/20)
				k.report(ctx, k.heard())
			}
		case <-ticker.C:
			ticker.Reset(sleep.ToNext(k.tick))
			k.report(ctx, k.heard())
		}
	}
}

// ReportNow has the sessions reported to a new leader, so that their requests need not wait for the next tick.
func (k *Renewer) ReportNow() {
	select {
	case k.elected <- struct{}{}:
	default:
	}
}

// heard returns the leases of the sessions that were heard since their last report.
func (k *Renewer) heard() []*Lease {
	return slices.DeleteFunc(k.all(), func(l *Lease) bool { return !l.session.Heard() })
}

// report tells the leader of sessions, and renews their leases. After an error it leaves them to the next tick.
func (k *Renewer) report(ctx context.Context, leases []*Lease) (confirmed bool) {
	sessions := make([]int64, len(leases))
	for i, l := range leases {
		sessions[i] = l.id
	}
	sent := k.now()
	err := k.log.Confirm(ctx, EncodeReport(sessions))
	if err != nil {
		for _, l := range leases {
			l.session.HearAgain()
		}
		return false
	}
	probe.Count(probe.ConfirmedReport)
	k.confirmed.Store(int64(sent))
	now := k.now()
	for _, l := range leases {
		l.renew(sent, now)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.reported)
	k.reported = make(chan struct{})
	return true
}

// EncodeReport returns the report that these sessions were heard.
func EncodeReport(sessions []int64) []byte {
	report := make([]byte, 0, 8*len(sessions))
	for _, id := range sessions {
		report = binary.BigEndian.AppendUint64(report, uint64(id))
	}
	return report
}

// DecodeReport returns the ids of the sessions in a report. Each has 8 bytes, big-endian.
func DecodeReport(report []byte) []int64 {
	sessions := make([]int64, 0, len(report)/8)
	for ; len(report) >= 8; report = report[8:] {
		sessions = append(sessions, int64(binary.BigEndian.Uint64(report)))
	}
	return sessions
}

// closeConnections closes, once in a tick, the connections whose leases end. It spares a client that has long got
// nothing while the leader confirms reports: that client has given up by itself, and loses its connection at the expiry.
func (k *Renewer) closeConnections(ctx context.Context) {
	ticker := time.NewTimer(sleep.ToNext(k.tick))
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			ticker.Reset(sleep.ToNext(k.tick))
		}
		now := k.now()
		cutOff := now-time.Duration(k.confirmed.Load()) > k.tick*3/2
		for _, l := range k.all() {
			if l.endsBeforeNextTick(now) && (cutOff || !l.covers(time.Duration(l.delivered.Load()))) {
				l.session.End(errOver)
			}
		}
	}
}
