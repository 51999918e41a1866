package replica

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/replica/timescale"
)

// Config is what a log needs to open. Zero values of the tuning mean the defaults that are named.
type Config struct {
	ID     string
	Listen string // host:port of the peer port; default: a free port of 127.0.0.1
	Dir    string // for the log and the snapshots; made when missing. The caller makes sure that only one process uses it

	// Members are the voters of a new cluster, this node among them, the same list on every node; empty: a cluster of one.
	// Once the node has a log, the members in the log count. Members must then be empty, or the list with which the cluster
	// began, or that of the last start, or name the members in the log. A list that has changed gives the members new
	// addresses.
	Members []cluster.Member

	// Join are peer ports of members of an existing cluster, which add this node. Members is then empty, or this node alone
	// with its address as the others reach it. A node that was added needs Join no more. Open fails when no member has
	// added the node within 30 s, or when GiveUp is closed.
	Join     []string
	Observer bool            // with Join: without a vote. Otherwise the node gets one when it has copied the log
	GiveUp   <-chan struct{} // nil: never

	VotersFile string // outside Dir: the node notes its voters there, and founds no cluster of one if it names others; "": none

	// Pods, in place of Members and Join, makes the members follow a StatefulSet in which this node is a pod. It may be nil.
	Pods *cluster.StatefulSet

	Level  uint64 // the feature level that this node tells others; see Log.Levels
	Serves string // address where this node listens for clients, which it tells others; see Log.Survey

	// OnShortage is called once when this node leaves the cluster because it had no file descriptor or memory left to write
	// its log, or cannot read an entry that it needs. A restart of the process ends that. It must not wait for Close. Nil:
	// nothing is called.
	OnShortage func(error)

	// OnJoin is called on the leader when a server has asked to join or to move, with the outcome. It must not wait. It may
	// be nil.
	OnJoin func(cluster.Member, error)

	// Pause returns how the node protects itself from a lack of disk space or memory. It is called before each batch of
	// entries, also while Open runs, and must not wait. Nil: the node never pauses.
	Pause func() Pause

	// Outage returns an error if Log.Sync should wait no longer for a leader. Nil: it always waits.
	Outage func() error

	// OnSync and OnSnapshot are called with the time that a sync of the log took, or the writing of a snapshot. Nil: not
	// called.
	OnSync, OnSnapshot func(time.Duration)

	// Calls answers Log.Call of another member. A handler may be called before Open has returned.
	Calls question.Handlers

	// Link serves a connection that another member has opened with Log.Link, until it ends. Nil: it is closed.
	Link func(net.Conn)

	TLS      *tls.Config  // for incoming and outgoing connections; nil: plain
	Logger   *slog.Logger // default slog.Default
	Listener net.Listener // optional: used, and closed, instead of Listen; see peer.Dialer

	HeartbeatTimeout time.Duration // without a message of the leader until a follower prepares an election; default 500ms
	ElectionTimeout  time.Duration // until a candidate tries again; default 500ms
	LeaseTimeout     time.Duration // without replies of a majority until a leader steps down; default 450ms
	CommitTimeout    time.Duration // until an idle follower learns of a commit whose notice was lost; default 10ms
	LeaveTime        time.Duration // for which a removed member still follows the leader; default 0

	Scale timescale.Scale // lengthens the timeouts of the watchdog, and those for the answers of other members

	SnapshotThreshold uint64        // entries since the last snapshot that make another one due; default 8192
	SnapshotInterval  time.Duration // how often raft checks that; default 10s
	SnapshotBytes     int           // bytes of log since the last snapshot that make another one due at once; default 64 MiB
	SnapshotRetain    int           // snapshots that are kept; default 2
	TrailingLogs      uint64        // entries kept behind a snapshot for slow followers, of about SnapshotBytes at most; default 65536

	ScrubInterval time.Duration // between two checks of all files; default 1h; negative: never

	OpenOthers func(accepts func(key string) bool) error // see disk.Config
	Cipher     disk.Cipher                               // encrypts the log and the snapshots; nil: none

	SegmentSize int              // bytes of a log file, which is allocated whole; default 64 MiB
	MaxEntry    int              // bytes of a raft entry; a larger record gets an entry alone; default 512 KiB
	LowSpace    uint64           // free bytes of the disk of Dir below which Status.LowSpace is set; default 512 MiB, or two log files
	Now         func() time.Time // the clock that stamps entries; default time.Now

	// Stamp makes a record that the leader adds to an entry, behind all others, when it proposes the entry. Nil, or a nil
	// record: nothing is added.
	Stamp func() []byte

	// Decide answers Log.AskLeader on the leader of a term. It may not keep the question.
	Decide func(ctx context.Context, term uint64, question []byte) ([]byte, error)

	// Disk replaces the file system for the files of the log, for tests; nil: the operating system's. The term, the vote
	// and the snapshots are written by the libraries and do not use it.
	Disk disk.FileSystem

	metaStore  types.MetaStore                                      // for tests: replaces the file with the term and the vote
	wrapAppend func(to raft.ServerID, send peer.Append) peer.Append // for tests, see peer.Transport
}

func (c *Config) applyDefaultsAndValidate() error {
	if c.ID == "" || len(c.ID) > cluster.MaxText {
		return fmt.Errorf("node id %q must have 1 to %d bytes", c.ID, cluster.MaxText)
	}
	if c.Dir == "" {
		return errors.New("no folder for the log")
	}
	if i := slices.IndexFunc(c.Members, func(m cluster.Member) bool { return m.ID == c.ID }); len(c.Members) > 0 && i < 0 {
		return fmt.Errorf("node %s is missing in the list of members", c.ID)
	}
	for i, m := range c.Members {
		if m.ID == "" || m.Addr == "" {
			return fmt.Errorf("member %v needs an id and an address", m)
		}
		if max(len(m.ID), len(m.Addr)) > cluster.MaxText {
			return fmt.Errorf("member %v: id and address may have at most %d bytes", m, cluster.MaxText)
		}
		if slices.ContainsFunc(c.Members[:i], func(o cluster.Member) bool { return o.ID == m.ID || o.Addr == m.Addr }) {
			return fmt.Errorf("member %v has the id or the address of another member", m)
		}
	}
	if len(c.Join) > 0 && len(c.Members) > 1 {
		return errors.New("the members of a new cluster and an address to join are both given: use one of them")
	}
	if c.Pods != nil {
		if name, _, _ := cluster.SplitPodName(c.ID); name != c.Pods.Name || len(c.Members)+len(c.Join) > 0 {
			return fmt.Errorf("node %s must be a pod of the StatefulSet %s, without members or an address to join", c.ID, c.Pods.Name)
		}
	}
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, 500*time.Millisecond*slowdown)
	c.ElectionTimeout = cmp.Or(c.ElectionTimeout, 500*time.Millisecond*slowdown)
	c.LeaseTimeout = cmp.Or(c.LeaseTimeout, 450*time.Millisecond*slowdown)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, 10*time.Millisecond)
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, 8192)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, 10*time.Second)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 64<<20)
	c.SnapshotRetain = cmp.Or(c.SnapshotRetain, 2)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, 65536) // two minutes of overlapping entries, at their shortest gap
	c.ScrubInterval = cmp.Or(c.ScrubInterval, time.Hour)
	c.SegmentSize = cmp.Or(c.SegmentSize, 64<<20)
	c.MaxEntry = cmp.Or(c.MaxEntry, 512<<10)
	c.LowSpace = cmp.Or(c.LowSpace, disk.DefaultLowSpace(c.SegmentSize))
	if c.Outage == nil {
		c.Outage = func() error { return nil }
	}
	if c.OnShortage == nil {
		c.OnShortage = func(error) {}
	}
	if c.Pause == nil {
		c.Pause = func() Pause { return Pause{} }
	}
	if c.OnSnapshot == nil {
		c.OnSnapshot = func(time.Duration) {}
	}
	c.Logger = cmp.Or(c.Logger, slog.Default())
	if c.Now == nil {
		c.Now = time.Now
	}
	return nil
}

// self is this node with the address by which the other nodes reach it. A single node has the address on which it listens.
func (c *Config) self(listensAt string) cluster.Member {
	if _, ordinal, _ := cluster.SplitPodName(c.ID); c.Pods != nil {
		return c.Pods.Pod(ordinal)
	}
	for _, m := range c.Members {
		if m.ID == c.ID {
			return m
		}
	}
	return cluster.Member{ID: c.ID, Addr: listensAt}
}

// raft is the configuration of raft. Entries are packed, so a message with MaxAppendEntries of the largest has 32 MiB.
func (c *Config) raft(logger hclog.Logger) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(c.ID)
	r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout
	r.CommitTimeout = c.CommitTimeout
	r.MaxAppendEntries = 64
	r.SnapshotThreshold, r.SnapshotInterval, r.TrailingLogs = c.SnapshotThreshold, c.SnapshotInterval, c.TrailingLogs
	r.ShutdownOnRemove = false // a removed node runs until its owner closes it
	r.NoLegacyTelemetry = true
	r.Logger = logger
	return r
}

// linkedSlowdown is empty, except in a program that a test builds with the linker's flag -X, so that the load of its machine
// causes no election.
var linkedSlowdown string

// slowdown multiplies the timeouts after which a node gives up its leader or stops serving. It is 1 outside of such a test.
var slowdown = func() time.Duration {
	factor, _ := strconv.Atoi(linkedSlowdown)
	return time.Duration(max(factor, 1))
}()

// SlowDown multiplies the same timeouts for the tests of a package. TestMain calls it before any log is open.
func SlowDown(factor time.Duration) {
	for _, timeout := range []*time.Duration{&slowdown, &hangTimeout, &commitTimeout, &applyTimeout, &staleTimeout} {
		*timeout *= factor
	}
}

// Slowed returns a timeout of the caller, multiplied like those of the log.
func Slowed(timeout time.Duration) time.Duration { return timeout * slowdown }
