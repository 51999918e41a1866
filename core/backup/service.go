// Package backup is the server's side of a backup: it streams a compressed snapshot of the running server, and afterwards
// the entries of the log. It also remembers when the last backup was stored, and how far each continuous backup is.
//
// Package control passes it the requests of operators, after it has checked their permission. The snapshot comes from
// package store, and the entries from core/replica. On the other end, cmd/internal/data/backup sends the requests, and
// cmd/internal/data/offline writes and restores the files.
package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
)

// PartSize is the approximate size of a reply, in bytes.
const PartSize = 512 << 10

const (
	maxOpen     = 2                // backups that may be read from a server at a time
	idleTimeout = 30 * time.Second // after which the server drops a backup that nobody reads
	nodeSize    = 48               // the approximate size of a node in a snapshot, without its path and data
)

// Log is the part of replica.Log that the service uses.
type Log interface {
	Capture() (replica.Snapshot, replica.Position, error)
	Entries(after replica.Position, size int) ([]disk.Stored, error)
	Status() replica.Status
}

// Config connects a Service to its server.
type Config struct {
	ID      string // of the server
	Log     Log    // whose snapshots are those of Store
	Store   *store.Store
	Serves  func(session int64) bool // reports whether a session is connected to the server
	Last    *Last
	Follows *Follows

	Encrypted bool // the server encrypts its data folder
}

// Service serves the backups of one server. Many goroutines may use it at once.
type Service struct {
	cfg     Config
	writers sync.WaitGroup // one goroutine for each stream; it ends when the stream is closed

	mu      sync.Mutex // guards streams
	streams map[uint64]*stream
}

// New returns a service. The caller must close it.
func New(cfg Config) *Service { return &Service{cfg: cfg, streams: make(map[uint64]*stream)} }

// Handle carries out one step for a session. The reply reports a failure.
func (s *Service) Handle(ctx context.Context, session int64, r control.BackupRequest) (reply control.BackupReply) {
	if s.cfg.Encrypted && !r.Decided && (r.Do == control.BackupBegin || r.Do == control.BackupChanges) {
		return control.BackupReply{NeedsKey: true, Error: "the server encrypts its data, and the request does not say whether to encrypt the backup"}
	}
	var err error
	switch r.Do {
	case control.BackupBegin:
		reply, err = s.begin(session)
	case control.BackupRead:
		reply.Data, reply.End, err = s.read(ctx, r.ID)
	case control.BackupEnd:
		s.end(r.ID)
	case control.BackupChanges:
		s.cfg.Follows.Begin(r.Follow)
		reply, err = s.changes(r)
	case control.BackupSaved:
		s.cfg.Last.Record()
		if r.Follow != "" {
			err = s.cfg.Follows.Confirm(r.Follow, time.Duration(r.Lag)*time.Millisecond)
		}
	case control.BackupForget:
		err = s.cfg.Follows.Forget(ctx, r.Follow)
	default:
		err = fmt.Errorf("a backup has no step %q", r.Do)
	}
	if err != nil {
		reply.Error = err.Error()
	}
	reply.Encrypted = s.cfg.Encrypted
	return reply
}

// begin captures the state and opens a stream of it.
func (s *Service) begin(session int64) (reply control.BackupReply, err error) {
	s.endIf(func(open *stream) bool { return !s.cfg.Serves(open.session) }) // their readers may have been killed
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.streams) >= maxOpen {
		return reply, fmt.Errorf("%d other backups are being read from this server, which is the limit: try again later", maxOpen)
	}
	if s.cfg.Store.Migration().Phase == fsm.PhaseCopying {
		return reply, fsm.ErrCopying
	}
	captured, at, err := s.cfg.Log.Capture()
	if err != nil {
		return reply, err
	}
	snapshot, id := captured.(*store.Snapshot), rand.Uint64()
	snapshot.Urgent = false
	s.streams[id] = openStream(session, snapshot, &s.writers, func() { s.end(id) })
	return control.BackupReply{
		ID: id, Cluster: s.cfg.Log.Status().Cluster, Node: s.cfg.ID, Index: at.Index, Term: at.Term,
		Zxid: snapshot.Zxid, Time: snapshot.Time, Nodes: snapshot.Nodes, Estimate: snapshot.DataSize + snapshot.Nodes*nodeSize,
		WantsSaved: true, Followed: len(monitored(s.cfg.Follows.snapshot())) > 0,
	}, nil
}

// read returns the next part of a backup. It closes the backup after the last part, or if ctx ends.
func (s *Service) read(ctx context.Context, id uint64) (data []byte, last bool, err error) {
	s.mu.Lock()
	open := s.streams[id]
	s.mu.Unlock()
	if open == nil {
		return nil, false, fmt.Errorf("this server has no such backup: it was restarted, or its reader was silent for %v", idleTimeout)
	}
	defer context.AfterFunc(ctx, func() { s.end(id) })()
	if data, last, err = open.next(); last {
		s.end(id)
	}
	return data, last, err
}

// changes returns the next entries of the log.
func (s *Service) changes(r control.BackupRequest) (reply control.BackupReply, err error) {
	if reply.Cluster = s.cfg.Log.Status().Cluster; r.Cluster != reply.Cluster {
		reply.Gap = true
		return reply, fmt.Errorf("this is another cluster: %s, and not %s", reply.Cluster, r.Cluster)
	}
	reply.Zxid, reply.WantsSaved = s.cfg.Store.Zxid(), true
	entries, err := s.cfg.Log.Entries(replica.Position{Index: r.Index, Term: r.Term}, PartSize)
	reply.Gap = errors.Is(err, replica.ErrCompacted) || errors.Is(err, replica.ErrReplaced)
	for _, e := range entries {
		reply.Data = disk.AppendFramed(reply.Data, e)
	}
	reply.More = len(reply.Data) >= PartSize
	return reply, err
}

// end closes a backup, if it is open.
func (s *Service) end(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if open := s.streams[id]; open != nil {
		open.close()
		delete(s.streams, id)
	}
}

// endIf closes the backups for which done returns true. It calls done without a lock.
func (s *Service) endIf(done func(*stream) bool) {
	s.mu.Lock()
	streams := maps.Clone(s.streams)
	s.mu.Unlock()
	for id, open := range streams {
		if done(open) {
			s.end(id)
		}
	}
}

// Close closes all backups and waits for their goroutines. No call of Handle may be under way.
func (s *Service) Close() {
	s.endIf(func(*stream) bool { return true })
	s.writers.Wait()
}
