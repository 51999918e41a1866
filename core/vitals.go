package core

import (
	"cmp"
	"context"
	"time"

	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/keys/revisions"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/question"
)

// Vitals holds what a node knows about its disk and about the backups of its cluster.
type Vitals struct {
	DiskKnown   bool      // the node could measure its disk
	DiskFree    uint64    // in bytes, measured some seconds ago
	DiskMinFree uint64    // Config.MinFree
	LastBackup  time.Time // when a client last stored a backup from any member; zero if none is known

	FeedDiskBytes int64  // that the change log takes on disk
	FeedFailure   string // why it is not written now; "" if it is
	FeedHoles     uint64 // how often it had to begin again because it was not written in time

	KeyHistoryBytes   int64  // that the earlier revisions of keys and their index take on disk
	KeyHistoryFailure string // why they are not written now; "" if they are
	KeyHistoryDropped uint64 // the revisions that count as compacted for lack of room
}

// Vitals returns the present values.
func (n *Node) Vitals() Vitals {
	log, changes, history := n.log.Status(), n.changes.Health(), n.revisions.Health()
	return Vitals{
		DiskKnown: log.FreeBytes > 0 || log.LowSpace, DiskFree: log.FreeBytes, DiskMinFree: n.cfg.MinFree, LastBackup: n.lastBackup.Time(),
		FeedDiskBytes: changes.Bytes, FeedFailure: cmp.Or(changes.Failure, n.unread.Health().Failure), FeedHoles: changes.Holes,
		KeyHistoryBytes: history.Bytes, KeyHistoryFailure: history.Failure, KeyHistoryDropped: history.Dropped,
	}
}

// ContinuousBackups calls visit for each continuous backup of the cluster, in the order of their names. The backup's store
// has confirmed all changes up to the time at. If the store has confirmed nothing yet, at is when the backup began.
func (n *Node) ContinuousBackups(visit func(name string, at time.Time, confirmed bool)) {
	n.follows.Each(visit)
}

// Integrity says which damage this node has found in its log, its snapshots, its change log and the earlier revisions
// of keys since it was opened.
func (n *Node) Integrity() disk.Integrity {
	report, changes, history := n.log.Integrity(), n.changes.Health(), n.revisions.Health()
	report.Found, report.Last = report.Found+changes.Damaged+history.Damaged, cmp.Or(report.Last, changes.LastDamage, history.LastDamage)
	kept := n.unread.Health()
	report.Found += kept.Damaged
	report.Last = cmp.Or(report.Last, kept.LastDamage)
	return report
}

// VerifyChangeLog reads the change log and the earlier revisions of keys in the data folder of a stopped node, and returns
// the first damage. The cipher may be nil. It ignores the changes after snapshot, the zxid of the newest snapshot, because a
// start writes them again.
func VerifyChangeLog(dir string, cipher disk.Cipher, snapshot int64) error {
	return cmp.Or(changelog.Verify(dir, cipher, snapshot), revisions.Verify(dir, cipher, snapshot), unread.Verify(dir, cipher))
}

// VitalsOf returns the result of Config.Vitals on another member.
func (n *Node) VitalsOf(ctx context.Context, member string) ([]byte, error) {
	return n.log.Call(ctx, member, question.Vitals, nil)
}

// answerVitals answers question.Vitals.
func (c *Config) answerVitals(context.Context, []byte) ([]byte, error) {
	if c.Vitals == nil {
		return nil, nil
	}
	return c.Vitals(), nil
}
