package soak

import (
	"errors"
	"path/filepath"
	"slices"
	"time"
)

// diskFaults delay the writes of a node. A fault counts only if it has delayed a write of the kind that it names.
var diskFaults = slices.Concat(
	atBoth(fault{name: "slow-log", do: delayLog(slow), undo: (*cluster).releaseLog, strace: true, lasts: brief}),
	atBoth(fault{name: "hung-log", do: delayLog(hung), undo: (*cluster).releaseLog, strace: true, lasts: pastSessions}),
	atBoth(fault{name: "slow-term", do: delayTerm(slow), undo: (*cluster).releaseTerm, nodes: 2, strace: true, relay: true, lasts: brief}),
	atBoth(fault{name: "hung-term", do: delayTerm(hung), undo: (*cluster).releaseTerm, nodes: 2, strace: true, relay: true, lasts: pastSessions}),
	[]fault{{name: "hung-log-isolated", at: atLeader, do: (*cluster).hangAndIsolate, nodes: 2, strace: true, relay: true, lasts: pastSessions,
		undo: func(c *cluster, n *node) error { return errors.Join(c.heal(n), c.releaseLog(n)) }}},
)

// The delays of one system call. An append takes one or two calls, and a write of the term about five.
var (
	slow = durations{20 * time.Millisecond, 250 * time.Millisecond}
	hung = durations{patience, patience}
)

// termFile is the file in which raft-wal stores the term and the vote.
const termFile = "wal-meta.db"

// delayLog returns a function that delays the writes of a node to all its files.
func delayLog(delay durations) func(*cluster, *node) error {
	return func(c *cluster, n *node) (err error) {
		c.tracer, err = startTracer(n, delay.pick(c.random), "")
		return err
	}
}

// delayTerm returns a function that delays the writes of a node's term and vote. A node writes them only in an election, so
// the function isolates the leader until one begins. The messages of the old leader then arrive during the write.
func delayTerm(delay durations) func(*cluster, *node) error {
	return func(c *cluster, n *node) error {
		leader := c.leader()
		term := leader.Status().Term
		file, err := filepath.EvalSymlinks(filepath.Join(n.Dir, "wal", termFile))
		if err != nil {
			return err
		}
		if c.tracer, err = startTracer(n, delay.pick(c.random), file); err != nil {
			return err
		}
		c.isolate(leader)
		eventually(sessionTime, func() bool {
			return c.tracer.saw(termFile+">") || slices.ContainsFunc(c.nodes, func(n *node) bool { return n.Status().Term > term })
		})
		return c.heal(leader)
	}
}

// hangAndIsolate hangs the disk of a node, and cuts the node off when it waits for a write.
func (c *cluster) hangAndIsolate(n *node) error {
	if err := delayLog(hung)(c, n); err != nil {
		return err
	}
	eventually(time.Second, func() bool { return c.tracer.saw(logWrites...) })
	c.isolate(n)
	return nil
}

// logWrites is how strace shows a write of the log. An append ends with a write of wal-end, which is the first delayed call
// if strace attaches during an append.
var logWrites = []string{".wal>", "/wal-end>"}

func (c *cluster) releaseLog(*node) error  { return c.release(logWrites...) }
func (c *cluster) releaseTerm(*node) error { return c.release(termFile + ">") }

// release ends the delay of a disk. The fault has missed if strace has delayed none of the calls.
func (c *cluster) release(calls ...string) error {
	c.tracer.stop()
	c.missed, c.tracer = !c.tracer.saw(calls...), nil
	return nil
}

// checkTracer returns an error if strace cannot delay the writes of a node on this machine.
func (c *cluster) checkTracer() error {
	tracer, err := startTracer(c.nodes[0], time.Microsecond, "")
	if err == nil {
		tracer.stop()
	}
	return err
}
