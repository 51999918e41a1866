package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Following says how a cluster is backed up continuously.
type Following struct {
	Store   storage.Store
	Dir     string
	Name    string // under which the cluster monitors this backup
	Release string
	Keys    backupkey.Keys
	Connect func(ctx context.Context, body func(Server) error) error // its error is that of body, or has ErrServer

	TakeOver bool // replace a running follower at the start, also of another cluster

	Pause   time.Duration // between two questions for changes, when there were none
	MaxSize int64         // of the changes behind a base, in bytes, before there is a new base
	Keep    int           // so many bases of the cluster at least
	KeepFor time.Duration // so long ago is the oldest moment that can be brought back, at least

	Note func(format string, args ...any) // for people
}

// retry is the pause after a lost connection.
const retry = time.Second

// finishTimeout limits the time in which Follow fetches the last changes, after its context has ended.
const finishTimeout = 2 * time.Second

// maxBackoff limits the pause while an object store refuses only writes. Each attempt downloads the newest files again.
const maxBackoff = 30 * time.Second

// maxBasePause limits the pause while an object store refuses only bases. Each attempt costs the server a snapshot.
const maxBasePause = 2 * time.Minute

// storeTimeout limits the time for the last requests to an object store, after the context of Follow has ended.
const storeTimeout = 5 * time.Second

// smallReply is the size of changes below which Follow pauses, because object stores charge for each request.
const smallReply = 64 << 10

// idleUpload is the time between two uploads to a bucket while no client writes. These uploads show that the follower runs,
// and that the cluster had no change until then.
const idleUpload = 30 * time.Second

// Follow keeps a base and all changes since in a folder, until ctx ends. It continues what an earlier call has begun. An
// error of the server or the connection does not end it, nor does an error of an object store after the start.
// It fails if it ends before the changes have a base. While another follower of the cluster writes the prefix, Follow waits.
func Follow(ctx context.Context, cfg Following) error {
	storeCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		sleep.For(storeCtx, storeTimeout)
		cancel()
	})()
	cfg.Store = cfg.Store.WithContext(storeCtx)
	return (&standby{Following: cfg}).run(ctx)
}

// write saves bases and changes until ctx ends, or another follower takes over. The caller has locked the store.
func (f *follower) write(ctx context.Context) (err error) {
	defer func() {
		err = errors.Join(err, f.closeChanges())
		if f.pruned != nil {
			<-f.pruned
		}
	}()
	for told, resumed := "", false; ; {
		var err error
		var backoff time.Duration
		if !resumed {
			begun := time.Now()
			if err = f.resume(); err == nil {
				backoff = min(10*time.Since(begun), maxBackoff)
			}
		}
		if err == nil {
			err = f.Connect(ctx, func(s Server) error { return f.run(ctx, s, func() { told = "" }) })
		}
		resumed = !errors.Is(err, storage.ErrStore) // only the store knows what a failed request has left
		switch {
		case !resumed && ctx.Err() != nil:
			return fmt.Errorf("the last changes are not saved: %w", err)
		case !resumed && told == storage.ErrStore.Error():
			sleep.For(ctx, backoff)
		case !resumed:
			told = storage.ErrStore.Error()
			f.Note("changes are not saved, trying again: %v", err)
		case ctx.Err() != nil && (errors.Is(err, ErrServer) || errors.Is(err, ctx.Err())):
			return f.finish(ctx)
		case errors.Is(err, errGap):
			continue
		case !isTransient(err):
			return err
		case told != err.Error():
			told = err.Error()
			f.Note("no connection: %s", told)
		}
		sleep.For(ctx, retry)
	}
}

// isTransient reports whether another attempt at the server can succeed.
func isTransient(err error) bool { return errors.Is(err, ErrServer) && !errors.Is(err, sdk.CodeNoAuth) }

// follower writes the folder. One goroutine uses it; another fetches a base.
type follower struct {
	Following
	started  time.Time
	changes  *offline.Changes // that grow; nil: there are none, or some are missing behind them
	number   int              // of these changes; 0: none yet
	based    bool             // there is a base of this number
	chain    chain
	next     *core.BackupReply
	fetched  chan error // the outcome of fetching next; nil while no base is fetched
	nextSize int64      // of that base; its goroutine writes it before the outcome

	uploaded time.Time     // when the changes last grew
	small    bool          // the last changes took less than smallReply
	pruned   chan struct{} // closed when the goroutines of startPrune have ended; nil if there were none

	baseFailed time.Time     // when the object store last refused a base
	basePause  time.Duration // between that time and the next base; the changes continue meanwhile

	confirmation
}

// finish fetches the changes up to now, so that the folder covers the whole time in which Follow ran.
func (f *follower) finish(ctx context.Context) error {
	if f.chain.base == "" || f.changes == nil {
		return fmt.Errorf("%w: the command has ended before %s had a new base", ErrServer, f.Dir)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	err := f.Connect(ctx, func(server Server) (err error) { // the new session puts the time into the log, as a sync does
		for more := true; more && err == nil; {
			f.uploaded = time.Time{}
			more, err = f.fetchChanges(ctx, server)
		}
		return err
	})
	if errors.Is(err, ErrServer) {
		f.Note("the last changes may be missing: %v", err)
		return nil
	}
	return err
}

func (f *follower) closeChanges() error {
	if f.changes == nil {
		return nil
	}
	err := f.changes.Close()
	f.changes = nil
	return err
}

// run asks a server for bases and changes. It calls well when the server has answered.
func (f *follower) run(ctx context.Context, server Server, well func()) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		if failed := f.abandon(); errors.Is(failed, storage.ErrStore) {
			err = failed
		}
	}()
	defer cancel()
	f.synced = time.Time{} // this server may be behind the previous server
	for {
		if f.fetched == nil && f.isBaseDue() {
			if err := f.beginBase(ctx, server); err != nil {
				return err
			}
		}
		more, err := f.fetchChanges(ctx, server)
		if err != nil {
			return err
		}
		well()
		select {
		case err := <-f.fetched:
			f.fetched = nil
			f.scheduleBase(err)
			if err == nil {
				err = f.endBase()
			}
			if err != nil {
				return err
			}
		default:
		}
		if err := f.confirm(ctx, server); err != nil {
			return err
		}
		if !more || f.small && !f.behind && f.Store.IsBucket() {
			sleep.For(ctx, f.Pause)
			_, _ = server(ctx, core.BackupRequest{Do: Sync}) // a fault shows in the next request too
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// isBaseDue reports whether a new base should begin now.
func (f *follower) isBaseDue() bool {
	return f.changes == nil || (!f.based || f.changes.IsFull(f.MaxSize)) && time.Since(f.baseFailed) >= f.basePause
}

// scheduleBase sets the pause before the next base from the outcome of the last base.
func (f *follower) scheduleBase(outcome error) {
	switch {
	case outcome == nil:
		f.basePause = 0
	case errors.Is(outcome, storage.ErrStore):
		f.baseFailed, f.basePause = time.Now(), min(max(2*f.basePause, retry), maxBasePause)
	}
}

// beginBase has the server capture its data, and fetches them while the changes are followed.
func (f *follower) beginBase(ctx context.Context, server Server) error {
	if err := f.Store.CheckLock(); err != nil {
		return err
	}
	reply, err := begin(ctx, server, f.Keys)
	if err != nil {
		return err
	}
	if f.changes != nil && f.changes.Cluster == reply.Cluster && reply.Index < f.changes.Index {
		return fmt.Errorf("%w: the server is behind the changes that are here already", ErrServer)
	}
	f.next = &reply
	if f.changes == nil {
		f.chain = chain{}
		if err := f.turn(); err != nil {
			return err
		}
	}
	done, name := make(chan error, 1), offline.BaseName(f.Dir, f.numberOfNext())
	f.fetched = done
	go func() {
		saved, err := fetch(ctx, server, &reply, offline.Target{Store: f.Store, Name: name, Keys: f.Keys, Verify: true}, f.Release, nil)
		f.nextSize = saved.Bytes
		done <- err
	}()
	return nil
}

// numberOfNext is that of the base that is fetched.
func (f *follower) numberOfNext() int {
	if f.next == nil {
		return f.number
	}
	return f.number + 1
}

// turn begins the changes behind the next base.
func (f *follower) turn() error {
	return f.turnAt(offline.ChangesHead{Cluster: f.next.Cluster, Index: f.next.Index, Term: f.next.Term})
}

// turnAt begins the changes of the next number, behind an entry.
func (f *follower) turnAt(head offline.ChangesHead) error {
	if f.changes != nil {
		f.chain.closed = append(f.chain.closed, f.changes)
	}
	err := f.closeChanges()
	if err != nil {
		return err
	}
	f.changes, err = offline.CreateChanges(f.Store, offline.ChangesName(f.Dir, f.number+1), head, f.Keys)
	if err == nil {
		f.number, f.next, f.based = f.number+1, nil, false
	}
	return err
}

// endBase notes that a base is complete, and deletes old ones.
func (f *follower) endBase() error {
	if f.next != nil { // the changes are not as far
		f.fetched = make(chan error, 1)
		f.fetched <- nil
		return nil
	}
	f.setBase(f.number, f.nextSize)
	f.Note("base %s is complete", offline.BaseName(f.Dir, f.number))
	return f.startPrune()
}

// setBase notes that the growing changes follow on a complete base.
func (f *follower) setBase(number int, size int64) {
	f.based, f.chain = true, chain{base: offline.BaseName(f.Dir, number), baseSize: size, seen: storage.Versions{}}
}

// abandon waits for the base that is fetched, after the connection has ended.
func (f *follower) abandon() (err error) {
	if f.fetched != nil {
		err = <-f.fetched
		f.scheduleBase(err)
	}
	if f.fetched != nil && err == nil {
		if f.next == nil {
			f.setBase(f.number, f.nextSize)
		} else {
			f.based, err = false, f.Store.Remove(offline.BaseName(f.Dir, f.numberOfNext())) // otherwise resume does it
		}
	}
	f.fetched, f.next = nil, nil
	return err
}

// fetchChanges writes the next changes to disk. It reports whether there were any.
func (f *follower) fetchChanges(ctx context.Context, server Server) (more bool, err error) {
	last := f.changes.ChangesHead
	reply, err := server(ctx, core.BackupRequest{Do: "changes", Follow: f.Name, Cluster: last.Cluster, Index: last.Index, Term: last.Term, Decided: f.Keys.Decided()})
	if err == nil && reply.Gap {
		f.Note("changes are missing: %s: a new base follows", reply.Error)
		return true, errors.Join(f.closeChanges(), fmt.Errorf("%w: %s", errGap, reply.Error))
	}
	if err := failure(err, &reply); err != nil {
		return false, err
	}
	f.small = len(reply.Data) < smallReply
	f.wantsSaved, f.behind = reply.WantsSaved, reply.More
	var entries []disk.Stored
	for rest := reply.Data; len(rest) > 0; {
		var e disk.Stored
		if e, rest, err = disk.DecodeFramed(rest); err != nil {
			return false, fmt.Errorf("%w: %w", ErrServer, err)
		}
		entries = append(entries, e)
	}
	if f.canWait(entries) { // the next reply has these entries again
		return false, nil
	}
	if len(entries) > 0 {
		f.uploaded = time.Now()
	}
	if f.next != nil && f.next.Index <= last.Index+uint64(len(entries)) {
		before := int(f.next.Index - last.Index)
		if err := f.changes.Append(entries[:before]); err != nil {
			return false, err
		}
		if err := f.turn(); err != nil {
			return false, err
		}
		entries = entries[before:]
	}
	return len(reply.Data) > 0, f.changes.Append(entries)
}

// canWait reports whether entries are not worth an upload yet.
func (f *follower) canWait(entries []disk.Stored) bool {
	isWrite := func(s disk.Stored) bool { return !offline.IsIdle(s) }
	return f.Store.IsBucket() && f.next == nil && !f.behind && time.Since(f.uploaded) < idleUpload && !slices.ContainsFunc(entries, isWrite)
}

// errGap is the error of run after a gap. The next run begins with a base.
var errGap = fmt.Errorf("%w: changes are missing", ErrServer)
