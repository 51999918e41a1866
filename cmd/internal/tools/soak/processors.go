package soak

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	cgroupRoot  = "/sys/fs/cgroup"
	quotaPeriod = 100_000 // microseconds; the default of Linux and Kubernetes
)

// processorLimits has a cgroup for each node, which limits the processor time of its processes as a container does.
type processorLimits struct{ groups []string }

// add lets the node's future processes share so many processors.
func (p *processorLimits) add(n *node, processors float64) error {
	parent, file := filepath.Join(cgroupRoot, "cpu"), "cpu.cfs_quota_us"
	_, err := os.Stat(filepath.Join(parent, file))
	if err != nil { // version 2
		parent, file = cgroupRoot, "cpu.max"
	}
	group, err := os.MkdirTemp(parent, "grove-soak-"+n.ID+"-")
	if err != nil {
		return err
	}
	p.groups = append(p.groups, group)
	n.Prepare = func(cmd *exec.Cmd) { // the server must be in the group before it starts a frontend
		enter := []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, cmd.Path}
		cmd.Path, cmd.Args = "/bin/sh", append(enter, cmd.Args[1:]...)
	}
	quota, err := os.OpenFile(filepath.Join(group, file), os.O_WRONLY, 0) // only a cgroup has the file already
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(quota, int(processors*quotaPeriod))
	return errors.Join(err, quota.Close())
}

// remove removes the cgroups of killed nodes, whose frontends take a moment to end.
func (p *processorLimits) remove() {
	for _, group := range p.groups {
		eventually(10*time.Second, func() bool { return os.Remove(group) == nil })
	}
}

// limitProcessors applies Config.Processors and Config.GoMaxProcs to nodes that have not started.
func (c *cluster) limitProcessors() error {
	for _, n := range c.all() {
		if c.cfg.GoMaxProcs > 0 {
			n.Env = append(n.Env, fmt.Sprint("GOMAXPROCS=", c.cfg.GoMaxProcs))
		}
		if c.cfg.Processors == 0 {
			continue
		}
		err := c.limits.add(n, c.cfg.Processors)
		if err != nil {
			return fmt.Errorf("--processors needs root, and Linux with the cpu controller of cgroups: %w", err)
		}
	}
	return nil
}
