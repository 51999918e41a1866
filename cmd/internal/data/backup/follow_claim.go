package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/system/sleep"
	"github.com/grove-coordination/grove/core"
)

// silence is the time without an upload after which a follower counts as stopped. It is longer than idleUpload.
const silence = 45 * time.Second

// ErrOccupied is in the error of Follow if a running follower of another cluster writes the prefix.
var ErrOccupied = errors.New("a running 'grove backup follow' of another cluster uses this prefix")

// awaitPrefix returns nil when the caller may replace the last writer of a prefix: that writer has ended, is silent, or
// follows the same cluster. It compares no clocks, because they belong to different machines.
func (cfg Following) awaitPrefix(ctx context.Context) error {
	if !cfg.Store.IsBucket() || cfg.TakeOver {
		return nil
	}
	locked, err := cfg.Store.IsLocked(cfg.Dir)
	if err != nil || !locked {
		return err
	}
	theirs, err := offline.NewestCluster(cfg.Store, cfg.Dir)
	if err != nil || theirs == "" {
		return err
	}
	ours, err := cfg.askCluster(ctx)
	if err != nil || ours == theirs {
		return err
	}
	before, err := offline.NewestObjects(cfg.Store, cfg.Dir)
	if err != nil {
		return err
	}
	cfg.Note("%s has the backups of cluster %s: waiting %v to see whether their 'grove backup follow' still runs", cfg.Dir, theirs, silence)
	for end := time.Now().Add(silence); locked && time.Now().Before(end); {
		sleep.For(ctx, retry)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		now, err := offline.NewestObjects(cfg.Store, cfg.Dir)
		if err == nil {
			locked, err = cfg.Store.IsLocked(cfg.Dir)
		}
		if err != nil {
			return err
		}
		if locked && slices.ContainsFunc(slices.Collect(maps.Keys(now)), func(name string) bool { return !before[name] }) {
			return fmt.Errorf("%s: %w (cluster %s; the server is in cluster %s): use another prefix, or add --take-over",
				cfg.Dir, ErrOccupied, theirs, ours)
		}
	}
	return nil
}

// askCluster returns the ID of the server's cluster. It waits for servers that do not answer.
func (cfg Following) askCluster(ctx context.Context) (id string, err error) {
	for told := ""; ; sleep.For(ctx, retry) {
		err = cfg.Connect(ctx, func(server Server) error {
			reply, err := server(ctx, core.BackupRequest{Do: "changes", Decided: true}) // the reply has no data
			if id = reply.Cluster; id != "" {
				return nil
			}
			return failure(err, &reply)
		})
		if err == nil || ctx.Err() != nil || !isTransient(err) {
			return id, err
		}
		if told != err.Error() {
			told = err.Error()
			cfg.Note("no connection: %s", told)
		}
	}
}
