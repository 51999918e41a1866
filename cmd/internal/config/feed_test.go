package config

import (
	"strings"
	"testing"
)

func TestChangeLogOnDiskFollowsOtherKeys(t *testing.T) {
	for flags, want := range map[string]int64{
		"":                       1 << 30,
		"--nats.enabled=false":   1 << 30,
		"--nats.max_bytes=64MiB": 1 << 30,
		"--nats.max_bytes=3GiB":  3 << 30,
		"--feed.max_bytes=2GiB --feed.max_age=24h":     2 << 30,
		"--feed.max_bytes=64MiB --feed.max_age=1h":     1 << 30,
		"--feed.max_bytes=1MiB":                        0,
		"--feed.max_age=1m":                            0,
		"--feed.max_bytes=1MiB --feed.disk_bytes=8MiB": 8 << 20,
		"--feed.disk_bytes=off":                        0,
	} {
		if c, err := Load(parsed(t, strings.Fields(flags)...)); err != nil || c.FeedDiskBytes() != want {
			t.Errorf("%q: %d bytes, %v", flags, c.FeedDiskBytes(), err)
		}
	}
}
