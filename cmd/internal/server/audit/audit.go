// Package audit writes the audit log: a line of JSON for each write and each operator's request of a client of this server.
// Fields and operations that Apache ZooKeeper's audit log also has keep their names.
//
// A line keeps the names that the server has verified apart from those that a client only claims. It has no data of a node,
// no password and no hash of one. That is why it names the validator that has refused a write, but not its reason.
//
// The server also writes a line for each node that it deletes, or that loses its data with a lease. The end of a session
// has the operation ephemeralZNodeDeletionOnSessionCloseOrExpire, and the others have a cause. The member that served the
// client writes these lines, or else the leader. A line can come twice, with the same zxid, when a member fails at that
// moment.
//
// An operator's request has the server's latest zxid, unless it was refused. Its operation says where it comes from:
//
//	reconfig     grove member add, promote and remove, and any client's reconfig
//	join         a server with cluster.join; the leader writes the line, without a user
//	raiseLevel   grove member upgrade, if the level can rise
//	backup       the beginning of grove backup, each connection of its follow, and any step that fails
//	migrate      grove migrate
//	frontend     grove frontend list, restart and reload, at the member that the command connects to
//	access       changes of accounts, roles, tokens and spaces, and refused lists; grove user recover is the user
//	             server:recover, and auth.first_admin is server:auth.first_admin
//	moveLeader   grove member move-leader, etcdctl move-leader
//	endSession   the console and the HTTP API
package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/spool"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/access"
)

// retryPause is the time after which a log that has failed tries to write how many lines it lacks.
const retryPause = time.Second

// Log is an audit log. It never holds up the server: what it cannot write, it counts. Its goroutine ends with Close, or when
// a write that hangs then returns.
type Log struct {
	log   *slog.Logger
	namer namer
	gauge spool.Gauge
	ended chan struct{}
	some  chan struct{} // signalled: there are entries, or the log is closed

	mu      sync.Mutex // guards all below
	waiting []entry
	backlog backlog // counts these
	dropped uint64  // writes for which waiting had no room, and that the goroutine does not know of yet
	closed  bool
	next    *os.File // see Switch

	// Only the goroutine uses these, and Close after it.
	file     output
	missing  uint64 // writes that the file lacks, and that no line has counted yet
	failed   bool   // the last write has failed
	closeErr error
}

// entry is a write, and when this server learned its outcome.
type entry struct {
	at time.Time
	*core.Audited
}

// Open opens the file, to which lines are added. It is made if it is missing, and only its owner may read it.
func Open(name string, log *slog.Logger) (*Log, error) {
	file, err := OpenFile(name)
	if err != nil {
		return nil, err
	}
	l := &Log{log: log, namer: newNamer(), file: output{File: file}, ended: make(chan struct{}), some: make(chan struct{}, 1)}
	go l.run()
	return l, nil
}

// Add notes a write. It does not wait for the disk.
func (l *Log) Add(a *core.Audited) {
	user, size := access.UserOf(a.Who), sizeOf(a)
	l.mu.Lock()
	full := !l.backlog.reserve(user, size)
	if full {
		l.dropped++
		l.gauge.Drop(1)
	} else {
		l.waiting = append(l.waiting, entry{time.Now(), a})
	}
	first := full && l.dropped == 1
	l.mu.Unlock()
	if first {
		l.log.Error("the audit log drops lines: its disk or its reader is too slow", "user", user)
	}
	l.signal()
}

// sizeOf returns about how many bytes a client can add to an entry by its request, or by the nodes that end with it.
func sizeOf(a *core.Audited) int {
	const part = 256
	size := a.Op.Size() + part*len(a.Op.Ops) + a.PackedBytes()
	if a.Note != nil {
		size += len(a.Note.Message)
	}
	for _, identity := range a.Who {
		size += len(identity.ID)
	}
	const header = 16 // of a string
	for _, paths := range [][]string{a.Ended, a.Deleted, a.Cleared} {
		for _, path := range paths {
			size += header + len(path)
		}
	}
	return size
}

// State returns how the log fares. It counts each write that lacks its lines once.
func (l *Log) State() spool.State { return l.gauge.State() }

// Switch makes the log continue in a result of OpenFile, and close its old file. It must not be called after Close.
func (l *Log) Switch(file *os.File) {
	l.mu.Lock()
	unused := l.next
	l.next = file
	l.mu.Unlock()
	if unused != nil {
		_ = unused.Close()
	}
	l.signal()
}

func (l *Log) signal() {
	select {
	case l.some <- struct{}{}:
	default:
	}
}

// Close writes what waits, and closes the file. It returns an error if lines are lost, and does not wait for a file that
// hangs.
func (l *Log) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.signal()
	switch {
	case !l.gauge.Await(l.ended):
		return errors.New("its last lines are lost: its disk or its reader is too slow")
	case l.missing > 0:
		return fmt.Errorf("the lines of its last %d writes are lost: %s", l.missing, l.State().Problem)
	}
	return l.closeErr
}

// run is the goroutine.
func (l *Log) run() {
	defer close(l.ended)
	for {
		var retry <-chan time.Time
		if l.failed {
			retry = time.After(retryPause)
		}
		select {
		case <-l.some:
		case <-retry:
		}
		l.mu.Lock()
		batch, closed, next := l.waiting, l.closed, l.next
		l.missing += l.dropped
		l.waiting, l.dropped, l.next = nil, 0, nil
		l.backlog.reset()
		l.mu.Unlock()
		if next != nil {
			l.file.replace(next)
		}
		if len(batch) > 0 || l.missing > 0 {
			l.write(batch)
		}
		if closed {
			l.closeErr = l.file.Close()
			return
		}
	}
}

// write writes the lines of a batch, and then how many writes the file lacks. It logs when that begins or ceases to fail.
func (l *Log) write(batch []entry) {
	out := chunks{write: func(text []byte) (int, error) { return l.file.append(text, &l.gauge) }}
	for i := 0; i < len(batch) && out.err == nil; i++ {
		for part := range batch[i].Parts() {
			writeLines(entry{batch[i].at, part}, l.namer, out.add)
		}
		out.endEntry()
	}
	if l.missing > 0 {
		out.text = fmt.Appendf(out.text, "{\"time\":%q,\"missing\":%d}\n", now(time.Now()), l.missing)
	}
	out.flush()
	switch {
	case out.err != nil && !l.failed:
		l.log.Error("the audit log cannot be written", "error", out.err)
	case out.err == nil && l.failed:
		l.log.Info("the audit log is written again", "missing", l.missing)
	}
	if l.failed = out.err != nil; !l.failed {
		l.missing = 0
	}
	for range len(batch) - out.whole {
		l.missing++
		l.gauge.Drop(1)
	}
}
