package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// restores are the faults that an operator repairs from outside of the cluster.
var restores = []fault{
	{name: "restore of the cluster", do: (*cluster).save, undo: (*cluster).restore},
	{name: "loss of data", do: (*cluster).lose, undo: func(c *cluster, n *node) error { return c.start(n) }, nodes: 2},
}

// save makes a backup of one node, as an operator does: it stops it for that. The others go on.
func (c *cluster) save(n *node) error {
	if err := n.Stop(); err != nil {
		return err
	}
	if err := os.RemoveAll(c.backup()); err != nil {
		return err
	}
	if err := c.runBackup("save", "--data", n.Dir, c.backup()); err != nil {
		return err
	}
	if err := c.start(n); err != nil {
		return err
	}
	return c.await(context.Background()) // a process that has just begun does not handle the signal of restore yet
}

func (c *cluster) backup() string { return filepath.Join(c.cfg.Dir, "backup.grove") }

// restore stops all nodes and starts them with the data of the backup.
func (c *cluster) restore(*node) error {
	if err := c.stopForRestore(); err != nil {
		return err
	}
	return c.restoreNodes(c.nodes...)
}

// stopForRestore stops all nodes, and tells the clients that older data will come back.
func (c *cluster) stopForRestore() error {
	for _, n := range c.nodes {
		if err := n.Stop(); err != nil {
			return err
		}
	}
	if c.restored != nil {
		c.restored()
	}
	return nil
}

// restoreNodes empties the disks of stopped nodes, gives them the data of the backup, and starts them.
func (c *cluster) restoreNodes(nodes ...*node) error {
	for _, n := range nodes {
		err := errors.Join(emptyFolder(n.store()), os.RemoveAll(n.Dir),
			c.runBackup("restore", c.backup(), "--data", n.Dir, "--node", n.ID, "--members", c.members))
		if err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := c.start(n); err != nil {
			return err
		}
	}
	return nil
}

// lose ends a node and deletes all that it has.
func (c *cluster) lose(n *node) error {
	return errors.Join(n.crash(), emptyFolder(n.store()), os.RemoveAll(n.Dir))
}

func emptyFolder(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
	}
	return err
}

func (c *cluster) runBackup(args ...string) error {
	if c.whole != nil {
		args = append(args, "--key-file", c.whole.keyFile())
	}
	out, err := exec.Command(c.cfg.Binary, append([]string{"backup"}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("grove backup %s: %w: %s", args[0], err, out)
	}
	return nil
}
