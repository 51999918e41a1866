package changelog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// scrubRate is the number of bytes that a scrub reads in a second at most.
const scrubRate = 20 << 20

// scrubAtIntervals checks all blocks from time to time, until ctx ends.
func (l *Log) scrubAtIntervals(ctx context.Context) {
	for l.cfg.ScrubInterval > 0 && sleep(ctx, l.cfg.ScrubInterval) {
		if err := l.scrub(ctx); err != nil && ctx.Err() == nil {
			l.cfg.Logger.Warn("the scrub has not read the whole change log", "error", err)
		}
	}
}

// scrub reads all blocks from the disk, and drops the damaged ones.
func (l *Log) scrub(ctx context.Context) error {
	var current *file
	for _, b := range l.blocks() {
		if b.file != current {
			current = b.file
			disk.DropCached(current.path)
		}
		if _, err := b.readCompressed(l.cfg.Cipher); errors.Is(err, disk.ErrDamaged) {
			l.dropDamaged(b, err)
		} else if err != nil {
			return err
		}
		if !sleep(ctx, time.Duration(b.length)*time.Second/scrubRate) {
			return ctx.Err()
		}
	}
	return nil
}

// sleep waits, and reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// missing returns the damage of two blocks that do not follow each other.
func missing(dir string, before, after *block) error {
	return damageError{fmt.Errorf("%s lacks the changes between the zxids %#x and %#x", dir, before.last.zxid, after.after.zxid)}
}
