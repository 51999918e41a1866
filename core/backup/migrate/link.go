package migrate

import (
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/replica"
)

// link records the state of the leader's connection to the ensemble.
type link struct {
	mu         sync.Mutex // guards the fields below
	current    control.LinkStatus
	lastHeard  time.Time // from the ensemble
	lastInSync time.Time // when the cluster last had all transactions that it knew of
}

// connected records that the ensemble's leader has answered.
func (l *link) connected(leader string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.Leader, l.current.Problem, l.lastHeard = leader, "", time.Now()
	l.current.Silent, l.current.SilentPlace = "", 0
}

// caughtUp records that the cluster has everything that was committed when the leader answered.
func (l *link) caughtUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.Lacks = ""
}

// stoppedIf records that the records before next have all that the ensemble committed, if the servers on the hosts had
// stopped.
func (l *link) stoppedIf(hosts []string, next uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.Silent, l.current.SilentPlace = strings.Join(hosts, ","), next
}

// shortageError wraps a result of Config.Shortage.
type shortageError struct{ error }

// Unwrap returns that result.
func (e shortageError) Unwrap() error { return e.error }

// disconnected records why the connection ended, and the sequence number of the next record.
func (l *link) disconnected(err error, next uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.Leader, l.current.Place = "", next
	if err != nil {
		l.current.Problem = err.Error()
	}
	if _, short := errors.AsType[shortageError](err); short || errors.Is(err, ErrNoSpace) || errors.Is(err, replica.ErrTooLarge) {
		l.current.Lacks = err.Error()
	}
}

// heard records the ensemble's latest zxid, and the one that the cluster has applied.
func (l *link) heard(latest, applied int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastHeard = time.Now()
	if applied >= l.current.Latest {
		l.lastInSync = l.lastHeard
	}
	l.current.Latest = latest
}

// status returns the state of the link for a cluster that has applied the transactions up to a zxid.
func (l *link) status(applied int64) control.LinkStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	status, since := l.current, l.lastHeard
	if applied < status.Latest && l.lastInSync.Before(since) {
		since = l.lastInSync
	}
	if !since.IsZero() {
		status.Seconds = time.Since(since).Seconds()
	}
	return status
}
