package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	silence       = 45 * time.Second // a running follower uploads within this time, which is longer than idleUpload
	uploadTimeout = 10 * time.Second // a running follower uploads a write within this time, unless it is slow
	maxDoublings  = 6                // of uploadTimeout
	usualDelay    = 3 * time.Second  // between a write and its upload

	busyLook = 5 * time.Second  // between two lists of the prefix while clients write
	idleLook = 20 * time.Second // likewise, while no client writes
)

// ErrOccupied is in the error of Follow if a running follower of another cluster writes the prefix.
var ErrOccupied = errors.New("a running 'grove backup follow' of another cluster uses this prefix")

// errOverdue ends the session of a standby, because only a new session shows whether the writer has stopped.
var errOverdue = errors.New("an upload is overdue")

// standby decides when a follower may write a prefix. A new session is a write to the cluster, so the standby opens a
// session, and takes over if no upload follows. It compares no clocks, because they belong to different machines.
type standby struct {
	Following

	replaced   error // why this follower has last lost the prefix; nil if it never has
	replacedAt time.Time
	losses     int // each of them came within an hour of the last

	ours, theirs string // the cluster of the server, and that of the file changes
	changes      string
	abandoned    string // the file changes when this follower last took over; it does not identify the present writer
	listed       bool   // the store has answered once
	isCovered    bool   // another follower of our cluster was seen to run
	told         string // the last note
}

// run writes the prefix whenever no other follower does.
func (s *standby) run(ctx context.Context) error {
	for {
		if free, err := s.awaitPrefix(ctx); !free {
			return err
		}
		store, lock, err := s.Store.Lock(s.Dir)
		if isLate := s.replaced != nil || s.isCovered; isLate && errors.Is(err, storage.ErrStore) && ctx.Err() == nil {
			s.tell("cannot take over, trying again: %v", err)
			sleep.For(ctx, busyLook)
			continue
		}
		if err != nil {
			return err
		}
		if s.told != "" {
			s.tell("no other 'grove backup follow' writes %s any more: taking over", s.Dir)
		}
		f := &follower{Following: s.Following, started: time.Now()}
		f.Store, s.abandoned = store, s.changes
		if err = errors.Join(f.write(ctx), lock.Close()); !errors.Is(err, storage.ErrReplaced) || ctx.Err() != nil {
			return err
		}
		s.yield(err)
	}
}

// patience returns how long the writer may take to upload a write. It grows while slow followers replace each other.
func (s *standby) patience() time.Duration {
	if time.Since(s.replacedAt) > time.Hour {
		return uploadTimeout
	}
	return uploadTimeout << min(s.losses-1, maxDoublings)
}

// yield notes that another follower has taken over.
func (s *standby) yield(cause error) {
	if time.Since(s.replacedAt) > time.Hour {
		s.losses = 0
	}
	s.losses++
	s.replaced, s.replacedAt, s.TakeOver, s.isCovered = cause, time.Now(), false, false
	s.listed = true
	s.tell("%v", cause)
}

// tell makes a note, unless it repeats the last note.
func (s *standby) tell(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); text != s.told {
		s.told = text
		s.Note("%s", text)
	}
}

// awaitPrefix reports true when the caller may write the prefix, because the last writer has ended or uploads nothing.
// It returns false without an error if ctx ends while another follower backs up the cluster.
func (s *standby) awaitPrefix(ctx context.Context) (free bool, err error) {
	if !s.Store.IsBucket() || s.TakeOver {
		return true, nil
	}
	for {
		var before offline.Uploads
		if before, err = s.list(); err == nil && before.Locked {
			err = s.Connect(ctx, func(server Server) error { return s.watch(ctx, server, before) })
		}
		switch {
		case ctx.Err() != nil && s.isCovered:
			return false, nil
		case ctx.Err() != nil:
			return false, ctx.Err()
		case err == nil:
			return true, nil
		case errors.Is(err, errOverdue):
			continue
		case errors.Is(err, storage.ErrStore) && s.listed:
			s.tell("the prefix cannot be read, trying again: %v", err)
		case isTransient(err):
			s.tell("no connection: %v", err)
		default:
			return false, err
		}
		sleep.For(ctx, busyLook)
	}
}

// list lists the prefix, and reads the cluster of the newest changes if those are a new file.
func (s *standby) list() (offline.Uploads, error) {
	uploads, err := offline.ListUploads(s.Store, s.Dir)
	if err == nil && uploads.Changes != s.changes {
		s.theirs, err = offline.NewestCluster(s.Store, s.Dir)
	}
	if err == nil {
		s.changes, s.listed = uploads.Changes, true
	}
	return uploads, err
}

// ask learns the server's cluster, and returns the zxid of its last write.
func (s *standby) ask(ctx context.Context, server Server) (zxid int64, err error) {
	// No log has that index, so the reply has no data.
	reply, err := server(ctx, core.BackupRequest{Do: "changes", Cluster: s.ours, Index: math.MaxInt64, Decided: true})
	switch {
	case reply.Cluster == "":
		return 0, failure(err, &reply)
	case reply.Cluster != s.ours:
		s.ours = reply.Cluster
		return s.ask(ctx, server)
	}
	return reply.Zxid, nil
}

func (s *standby) isForeign() bool {
	return s.theirs != "" && s.theirs != s.ours && s.changes != s.abandoned
}

// watch returns nil when the writer has stopped. The session of server is newer than the list before.
func (s *standby) watch(ctx context.Context, server Server, before offline.Uploads) error {
	zxid, err := s.ask(ctx, server)
	if err != nil {
		return err
	}
	limit := s.patience()
	switch {
	case s.isForeign() && s.replaced != nil && !s.isCovered: // the operator has chosen the other cluster
		return s.refusal()
	case s.isForeign():
		limit = max(limit, silence)
		s.tell("%s has the backups of cluster %s: waiting %v to see whether their 'grove backup follow' still runs", s.Dir, s.theirs, limit)
	case !s.isCovered:
		s.tell("%s is locked: waiting %v to see whether another 'grove backup follow' still runs", s.Dir, limit)
	}
	for end := time.Now().Add(limit); time.Now().Before(end); {
		sleep.For(ctx, retry)
		if _, err := s.ask(ctx, server); err != nil { // the writer may have lost the cluster too
			return err
		}
		now, err := s.list()
		if err != nil || !now.Locked {
			return err
		}
		if now.IsAfter(before) {
			return s.standBy(ctx, server, now, zxid)
		}
	}
	return nil
}

// standBy waits while a running writer uploads. It returns nil if that writer unlocks the prefix. It asks the server often
// and the store seldom, because only the store charges for requests.
func (s *standby) standBy(ctx context.Context, server Server, before offline.Uploads, zxid int64) error {
	if s.isForeign() {
		return s.refusal()
	}
	if !s.isCovered {
		s.compareKeys()
	}
	s.isCovered = true
	s.tell("another 'grove backup follow' of this cluster writes %s: waiting until it stops", s.Dir)
	var written, unsaved time.Time // when the server showed the last write, and the first write since the last upload
	for uploaded, looked := time.Now(), time.Now(); ctx.Err() == nil; {
		sleep.For(ctx, retry)
		newest, err := s.ask(ctx, server)
		if err != nil {
			return err
		}
		if newest != zxid {
			zxid, written = newest, time.Now()
			if unsaved.IsZero() {
				unsaved = written
			}
		}
		if isBusy := time.Since(written) < 2*busyLook; time.Since(looked) < busyLook || !isBusy && time.Since(looked) < idleLook {
			continue
		}
		now, err := s.list()
		switch looked = time.Now(); {
		case err != nil || !now.Locked:
			return err
		case s.isForeign():
			return errOverdue
		case now.IsAfter(before):
			before, uploaded, unsaved = now, looked, time.Time{}
		case looked.Sub(uploaded) > silence, !unsaved.IsZero() && looked.Sub(unsaved) > usualDelay:
			return errOverdue
		}
	}
	return ctx.Err()
}

// compareKeys warns if this follower encrypts differently from the writer of the newest base. It ignores a base that it
// cannot read, because the takeover checks that base again.
func (s *standby) compareKeys() {
	bases, _, err := offline.Series(s.Store, s.Dir)
	if err != nil || len(bases) == 0 {
		return
	}
	head, err := offline.ReadHead(s.Store, offline.BaseName(s.Dir, slices.Max(bases)))
	switch {
	case err != nil || head.Encrypted == s.Keys.Name():
	case !s.Keys.Decided():
		s.Note("warning: this command cannot take over: %v", backupkey.Refusal(s.Dir))
	default:
		s.Note("warning: the running 'grove backup follow' writes %s, and after a takeover this command would write %s",
			describeEncryption(head.Encrypted), describeEncryption(s.Keys.Name()))
	}
}

// describeEncryption describes the result of backupkey.Keys.Name.
func describeEncryption(name string) string {
	if name == "" {
		return "clear text"
	}
	return "backups for " + name
}

// refusal returns the error for a prefix that a running follower of another cluster writes.
func (s *standby) refusal() error {
	if s.replaced != nil {
		return fmt.Errorf("%w for cluster %s: give each cluster its own prefix", s.replaced, s.theirs)
	}
	return fmt.Errorf("%s: %w (cluster %s; the server is in cluster %s): use another prefix, or add --take-over",
		s.Dir, ErrOccupied, s.theirs, s.ours)
}
