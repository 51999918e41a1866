//go:build slow

package replica

import (
	"math/rand/v2"
	"testing"
	"time"
)

// A follower behind a slow line copies a log, or a snapshot, that takes minutes to send: no message is too large for its
// time limit.
func TestFollowerCatchesUpOverASlowLine(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes minutes with the race detector")
	}
	for _, test := range []struct {
		name          string
		rate          int // of the line to the follower, in bytes per second
		records, size int
		snapshot      bool // the leader has no log any more that the follower needs
	}{
		{"many records at 1 MiB/s", 1 << 20, 400, 100 << 10, false},
		{"many records at 128 KiB/s", 128 << 10, 30, 100 << 10, false},
		{"a large record at 512 KiB/s", 512 << 10, 1, 8 << 20, false},
		{"a snapshot at 128 KiB/s", 128 << 10, 30, 100 << 10, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			random, record := rand.NewChaCha8([32]byte{1}), make([]byte, test.size) // snapshots are compressed
			inBubble(t, 3, func(c *Config) { c.SegmentSize, c.TrailingLogs = 1<<20, 1 }, func(t *testing.T, c *testNodes) {
				_, followers := c.leader()
				slow := followers[0]
				c.kill(slow)
				c.settle()
				leader, _ := c.leader()
				for range test.records {
					_, _ = random.Read(record)
					leader.propose(t, string(record))
				}
				c.settle()
				if test.snapshot {
					if err := leader.log.Snapshot(); err != nil {
						t.Fatal(err)
					}
				}
				c.net.Limit(slow.cfg.ID, test.rate)
				c.start(slow)
				pass(time.Duration(2*test.records*test.size/test.rate)*time.Second + 30*time.Second)
				if got := len(slow.state()); got != test.records {
					t.Errorf("the follower has %d of %d records", got, test.records)
				}
				if restored := read(slow.testMachine, func() bool { return slow.restored > 0 }); restored != test.snapshot {
					t.Errorf("the follower got a snapshot: %t, want %t", restored, test.snapshot)
				}
			})
		})
	}
}
