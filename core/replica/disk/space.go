package disk

import (
	"fmt"
	"log/slog"
	"sync/atomic"
)

// Space watches the free space of a disk. When the log cannot make its next file, the node stops. Below the threshold the
// node therefore pauses, or the cluster refuses writes that need more space: what is left is for deletes, and for the
// snapshot after which the log deletes its old files.
type Space struct {
	dir       string
	threshold uint64
	measure   func(dir string) (free uint64, err error)
	logger    *slog.Logger

	free atomic.Uint64
	low  atomic.Bool
}

// DefaultLowSpace is the threshold when the configuration names none: room for the log file that is written and two more, or
// 512 MiB.
func DefaultLowSpace(segmentSize int) uint64 { return max(512<<20, 2*uint64(segmentSize)) }

// NewSpace watches the disk of a folder. Below the threshold, in bytes, its space is low.
func NewSpace(dir string, threshold uint64, logger *slog.Logger) *Space {
	return &Space{dir: dir, threshold: threshold, measure: freeBytes, logger: logger}
}

// Use makes a simulated file system tell the free space, if it can. The caller calls it before Measure.
func (s *Space) Use(files FileSystem) {
	if simulated, ok := files.(interface {
		FreeBytes(dir string) (uint64, error)
	}); ok {
		s.measure = simulated.FreeBytes
	}
}

// Measure reads the free space, and logs when it crossed the threshold. After an error the last result stays.
func (s *Space) Measure() error {
	free, err := s.measure(s.dir)
	if err != nil {
		return fmt.Errorf("free space of %s: %w", s.dir, err)
	}
	s.free.Store(free)
	switch low := free < s.threshold; {
	case low && !s.low.Swap(true):
		s.logger.Warn("little disk space", "folder", s.dir, "free", free, "needed", s.threshold)
	case !low && s.low.Swap(false):
		s.logger.Info("enough disk space again", "folder", s.dir, "free", free)
	}
	return nil
}

// Free is the number of free bytes at the last measurement.
func (s *Space) Free() uint64 { return s.free.Load() }

// Low reports whether that was below the threshold.
func (s *Space) Low() bool { return s.low.Load() }
