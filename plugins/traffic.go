package plugins

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// traffic counts what a frontend does with its limited host. Only a built-in one reports it; the border counts for a
// process.
type traffic struct {
	sessions, snapshots                atomic.Int64 // open
	operations, messages, transactions atomic.Int64
	feeds                              sync.Map // has each open *limitedFeed as a key
	connected                          sync.Map // has each *limitedSession as a key until it is closed or has ended
}

// closeSessions closes the sessions that a frontend has left. They expire unless their clients resume them.
func (t *traffic) closeSessions() {
	for session := range t.connected.Range {
		_ = session.(*limitedSession).Close() // the frontend has ended
	}
}

func (t *traffic) usage() plugin.Usage {
	u := plugin.Usage{
		Sessions: t.sessions.Load(), Snapshots: t.snapshots.Load(),
		Operations: t.operations.Load(), Messages: t.messages.Load(), Transactions: t.transactions.Load(),
	}
	for feed := range t.feeds.Range {
		u.Feeds++
		if written := feed.(*limitedFeed).inUse.Load(); written > 0 {
			u.Lag = max(u.Lag, time.Since(time.UnixMilli(written)))
		}
	}
	return u
}

// count adds one to a number of open things, and returns a function that takes it off at its first call.
func count(open *atomic.Int64) (closed func()) {
	open.Add(1)
	return sync.OnceFunc(func() { open.Add(-1) })
}

// countedSnapshot is a snapshot that counts until it is closed.
type countedSnapshot struct {
	sdk.Snapshot
	closed func()
}

func (t *traffic) countSnapshot(snapshot sdk.Snapshot, err error) (sdk.Snapshot, error) {
	if err != nil {
		return nil, err
	}
	return countedSnapshot{snapshot, count(&t.snapshots)}, nil
}

// Close implements sdk.Snapshot.
func (s countedSnapshot) Close() error {
	s.closed()
	return s.Snapshot.Close()
}
