package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// parseDataFolder parses the path of a folder. parse.Text drops surrounding spaces and quotes, but an earlier start may
// have created a folder with them in its name. That is an error, so that the server does not start without its data.
func parseDataFolder(value any) (string, error) {
	s, err := parse.NonEmpty(value)
	given, _ := value.(string)
	if err != nil || given == "" || given == s {
		return s, err
	}
	if _, err := os.Stat(s); err == nil {
		return s, nil
	}
	if _, err := os.Stat(given); err == nil {
		return "", fmt.Errorf("there is a folder %q, and none %q: rename it", given, s)
	}
	return s, nil
}

// parseMinFree parses data.min_free. The size must leave room for the next log file, which is allocated whole.
func parseMinFree(value any) (int64, error) {
	const least = 80 << 20
	n, err := parse.Size(value)
	if err == nil && n < least {
		err = errors.New("must be at least 80MiB, because the log needs that for its next file")
	}
	return n, err
}

// These values of Config.MemoryLimit are not sizes.
const (
	MemoryAuto = 0  // the server uses the limit of its cgroup or its machine
	MemoryOff  = -1 // the server has no limit
)

// parseMemoryLimit parses memory.limit: a size, nothing for MemoryAuto, or "off" for MemoryOff.
func parseMemoryLimit(value any) (int64, error) {
	switch {
	case value == nil || value == "":
		return MemoryAuto, nil
	case parse.IsOff(value):
		return MemoryOff, nil
	}
	n, err := parse.Size(value)
	if err == nil && n < 64<<20 {
		err = errors.New("must be empty, off, or at least 64MiB")
	}
	return n, err
}

// parseClientMemory parses memory.clients: a size, or nothing for a share of the memory limit.
func parseClientMemory(value any) (int64, error) {
	if value == nil || value == "" {
		return 0, nil
	}
	n, err := parse.Size(value)
	if err == nil && n < 16<<20 {
		err = errors.New("must be empty, or at least 16MiB")
	}
	return n, err
}

// parseSharedWriteRate parses session.shared_write_rate into a value of core.Config.SharedWriteRate.
func parseSharedWriteRate(value any) (int, error) {
	if value == nil || value == "" {
		return 0, nil
	}
	n, err := parse.Number(value)
	return cmp.Or(n, -1), err
}

// These values of FeedLimits.DiskBytes are not sizes.
const (
	FeedDiskAuto = 0  // the size follows other keys
	FeedDiskOff  = -1 // the change log has no files
)

// parseFeedDisk parses feed.disk_bytes: a size, nothing for FeedDiskAuto, or "off" for FeedDiskOff.
func parseFeedDisk(value any) (int64, error) {
	switch {
	case value == nil || value == "":
		return FeedDiskAuto, nil
	case parse.IsOff(value):
		return FeedDiskOff, nil
	}
	n, err := parse.Size(value)
	if err != nil || n < 1<<20 {
		err = errors.New("must be empty, off, or a size of at least 1MiB")
	}
	return n, err
}

// FeedDiskBytes returns how far the change log reaches back on disk, or 0 if it has no files. By default that is as far as
// the stream of NATS. An operator who has lowered a limit in memory wants a short change log, and gets no files by default.
func (c *Config) FeedDiskBytes() int64 {
	switch usual := Default(); {
	case c.Feed.DiskBytes != FeedDiskAuto:
		return max(c.Feed.DiskBytes, 0)
	case c.Feed.MaxBytes < usual.Feed.MaxBytes || c.Feed.MaxAge < usual.Feed.MaxAge:
		return 0
	default:
		return max(usual.NATS.MaxBytes, c.NATS.MaxBytes, c.Feed.MaxBytes)
	}
}
