package soak

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// diskSize is that of the small disks on which the embedded NATS servers store their streams.
const diskSize = "128m"

// fullDisk fills the disk of an embedded NATS server for a while.
var fullDisk = fault{name: "full disk of NATS",
	do:   func(_ *cluster, n *node) error { return fill(n.filler()) },
	undo: func(_ *cluster, n *node) error { return os.Remove(n.filler()) }}

// store is the folder of the embedded NATS server.
func (n *node) store() string { return n.Dir + ".nats" }

func (n *node) filler() string { return filepath.Join(n.store(), "filler") }

// mountDisks gives each embedded NATS server a small disk in memory, which takes root and Linux.
func (c *cluster) mountDisks() error {
	for _, n := range c.nodes {
		if err := os.MkdirAll(n.store(), 0o700); err != nil {
			return err
		}
		if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+diskSize, "tmpfs", n.store()).CombinedOutput(); err != nil {
			c.unmountDisks()
			return errors.Join(err, errors.New(string(out)))
		}
		c.mounted = append(c.mounted, n.store())
	}
	return nil
}

func (c *cluster) unmountDisks() {
	for _, dir := range c.mounted {
		_ = exec.Command("umount", "-l", dir).Run() // its processes have ended
	}
	c.mounted = nil
}

// fill writes a file until the disk is full.
func fill(name string) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, zeros{})
	if errors.Is(err, syscall.ENOSPC) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
