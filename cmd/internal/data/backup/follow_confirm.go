package backup

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/core"
)

// reportInterval is the time between two reports to the server that the store is up to date.
const reportInterval = 30 * time.Second

// confirmation holds what a follower needs to report its progress.
type confirmation struct {
	wantsSaved bool      // see core.BackupReply
	behind     bool      // the server had more changes than its last reply
	synced     time.Time // the server has all changes of the cluster up to this time; zero after a report
	reported   time.Time
	refusal    string // the server's answer to the last report
}

// confirm tells the server at intervals up to which time the store has all changes. One call syncs, because the server may
// be behind its leader. A later call reports the time of that sync, once the store has all that the server has.
func (f *follower) confirm(ctx context.Context, server Server) error {
	if f.chain.base == "" || !f.wantsSaved || f.behind || time.Since(f.reported) < reportInterval {
		return nil
	}
	if f.synced.IsZero() {
		now := time.Now()
		if _, err := server(ctx, core.BackupRequest{Do: Sync}); err == nil {
			f.synced = now
		}
		return nil
	}
	if err := f.checkStore(); err != nil {
		return err
	}
	reply, err := server(ctx, core.BackupRequest{Do: "saved", Follow: f.Name, Lag: time.Since(f.synced).Milliseconds()})
	if err != nil {
		return failure(err, &reply)
	}
	if reply.Error != "" && reply.Error != f.refusal {
		f.Note("warning: no alert fires if this backup stops: %s", reply.Error)
	}
	f.synced, f.reported, f.refusal = time.Time{}, time.Now(), reply.Error
	return nil
}
