package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

const measureInterval = time.Second

// space knows the free space of this node's disk. Log.Close ends its goroutine, watch.
type space struct {
	*disk.Space
	cfg     *Config
	raftlog *raftlog.Logger
}

// watch measures the free space until ctx ends.
func (s *space) watch(ctx context.Context) {
	for sleep.For(ctx, sleep.ToNext(measureInterval)) {
		if err := s.Measure(); err != nil {
			s.raftlog.WarnSometimes("space", "cannot measure the free disk space", "error", err)
		}
	}
}

// checkSnapshotFits returns an error if a snapshot of another node would leave the log no room for its next file.
func (s *space) checkSnapshotFits(bytes int64) error {
	if err := s.Measure(); err != nil {
		return nil // watch logs that
	}
	if free := s.Free(); uint64(bytes)+uint64(s.cfg.SegmentSize) > free {
		return fmt.Errorf("the snapshot of the leader has %d MiB, and only %d MiB of the disk of %s are free", bytes>>20, free>>20, s.cfg.ID)
	}
	return nil
}
