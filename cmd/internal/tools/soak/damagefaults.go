package soak

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// damageFaults change a bit in the data folder of a node. Only this release survives that. A node that has lost entries
// needs the others to have a leader.
var damageFaults = slices.Concat(
	atBoth(fault{name: "damage-stopped", do: (*cluster).damageStopped, undo: (*cluster).start, nodes: 3, ownRelease: true}),
	atBoth(fault{name: "damage-running", do: (*cluster).damage, undo: (*cluster).reopen, nodes: 3, ownRelease: true, lasts: pastScrub}),
)

// scrubInterval is data.scrub of the nodes in a run with these faults.
const scrubInterval = time.Second

var pastScrub = durations{scrubInterval / 2, 4 * scrubInterval}

func needsOwnRelease(f fault) bool { return f.ownRelease }

// damagedFiles are the kinds of files that get damage. The log is there three times, because it has the most kinds of
// bytes.
var damagedFiles = []string{
	"wal/*.wal", "wal/*.wal", "wal/*.wal", "wal/wal-meta.db", "wal/wal-meta.copy", "wal/wal-end",
	"snapshots/*/state.bin", "snapshots/*/meta.json", "cluster.id", "node.ID",
}

func (c *cluster) damageStopped(n *node) error {
	if err := n.crash(); err != nil {
		return err
	}
	return c.damage(n)
}

// reopen kills a node and starts it with the same release, which then meets the damage that no scrub has repaired.
func (c *cluster) reopen(n *node) error {
	n.Kill() // it may have exited, because it needed a damaged entry
	return c.start(n)
}

// damage changes a bit in the used part of a random file. The fault misses a node of the last release.
func (c *cluster) damage(n *node) error {
	c.missed = true
	for _, kind := range c.random.Perm(len(damagedFiles)) {
		names, err := filepath.Glob(filepath.Join(n.Dir, damagedFiles[kind]))
		if err != nil || n.previous.Load() {
			return err
		}
		if len(names) == 0 {
			continue
		}
		name := names[c.random.IntN(len(names))]
		at, err := c.flipBit(name)
		if err == nil {
			c.missed = false
			fmt.Fprintf(c.cfg.Out, "%s  %s: byte %d of %s is changed\n", time.Now().Format("15:04:05"), n.ID, at, name)
		}
		if !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// flipBit changes a bit of a file, and returns the byte's offset. Half of the time that is among the last used bytes. The
// error is os.ErrNotExist if the file is empty, or the node has deleted it.
func (c *cluster) flipBit(name string) (at int, err error) {
	data, err := os.ReadFile(name)
	if data = bytes.TrimRight(data, "\x00"); err != nil || len(data) == 0 {
		return 0, errors.Join(err, os.ErrNotExist)
	}
	if at = c.random.IntN(len(data)); c.random.IntN(2) == 0 {
		at = len(data) - 1 - c.random.IntN(min(len(data), 4<<10))
	}
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	_, err = file.WriteAt([]byte{data[at] ^ 1<<c.random.IntN(8)}, int64(at))
	return at, errors.Join(err, file.Close())
}
