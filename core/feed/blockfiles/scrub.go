package blockfiles

import (
	"context"
	"iter"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// scrubRate is the number of bytes that a scrub reads in a second at most.
const scrubRate = 20 << 20

// Block is what a scrub knows of a block.
type Block struct {
	Path string // of its file

	// Check reads the block, and returns its size. It drops a damaged block, and returns only other errors.
	Check func() (bytes int, err error)
}

// scrubAtIntervals checks all blocks from time to time, until ctx ends.
func (f *Folder) scrubAtIntervals(ctx context.Context, blocks iter.Seq[Block]) {
	for pause := f.disk.cfg.ScrubInterval; pause > 0 && sleep.For(ctx, pause); {
		if err := scrub(ctx, blocks); err != nil && ctx.Err() == nil {
			f.logger.Warn("the scrub has not read all files of "+f.kind.Subject, "error", err)
		}
	}
}

// scrub has the blocks read from the disk itself, and not from the kernel's cache.
func scrub(ctx context.Context, blocks iter.Seq[Block]) error {
	current := ""
	for b := range blocks {
		if b.Path != current {
			current = b.Path
			disk.DropCached(current)
		}
		bytes, err := b.Check()
		if err != nil {
			return err
		}
		if !sleep.For(ctx, time.Duration(bytes)*time.Second/scrubRate) {
			return ctx.Err()
		}
	}
	return nil
}
