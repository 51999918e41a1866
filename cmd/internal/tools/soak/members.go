package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// memberFaults change the members as an operator does. Afterwards the cluster has its first members again.
var memberFaults = slices.Concat(
	atBoth(fault{name: "remove-member", do: (*cluster).remove, undo: (*cluster).rejoin, nodes: 2, members: true, lasts: pastSessions}),
	[]fault{
		{name: "add-member", do: (*cluster).grow, undo: (*cluster).shrink, members: true, lasts: brief},
		{name: "kill-in-removal", at: atFollower, do: (*cluster).killInRemoval, nodes: 2, members: true, strace: true, lasts: brief,
			undo: (*cluster).removeAndRejoin},
	},
)

// The user who changes the members, and the hash of that login for auth.super.
const (
	superLogin = "super:secret"
	superHash  = "digest:super:lK75jTNcA+U9vtVEw5vB51mj/w4="
)

// remove takes a node out of the cluster. Its process keeps running, and so do its clients.
func (c *cluster) remove(n *node) error {
	return c.changeMember("remove", n, func(members []testcluster.Member) bool {
		return !slices.ContainsFunc(members, func(m testcluster.Member) bool { return m.ID == n.ID })
	})
}

// rejoin restarts a removed node as a new member, with its data folder or without it.
func (c *cluster) rejoin(n *node) error {
	if err := n.Stop(); err != nil {
		return err
	}
	if c.random.IntN(2) == 0 {
		if err := os.RemoveAll(n.Dir); err != nil {
			return err
		}
	}
	return c.join(n)
}

func (c *cluster) removeAndRejoin(n *node) error {
	if err := c.remove(n); err != nil {
		return err
	}
	return c.rejoin(n)
}

// join starts a node with cluster.join, and waits until it has its vote.
func (c *cluster) join(n *node) error {
	var others []string
	for _, other := range c.nodes {
		if other != n {
			others = append(others, other.Advertised)
		}
	}
	if err := c.launch(n, "--cluster.members="+n.ID+"="+n.Advertised, "--cluster.join="+strings.Join(others, ",")); err != nil {
		return err
	}
	return c.changeMember("promote", n, func(members []testcluster.Member) bool { return slices.Contains(members, testcluster.Member{ID: n.ID}) })
}

// grow adds the spare node as a voting member; shrink removes it again.
func (c *cluster) grow(*node) error { return c.join(c.spare) }

func (c *cluster) shrink(*node) error {
	return errors.Join(c.remove(c.spare), c.spare.Stop(), os.RemoveAll(c.spare.Dir))
}

// memberList is a text that every member list in the log has.
const memberList = "Suffrage"

// memberChanges returns how often a node has logged, at the level debug, that it is about to write a member list.
func (n *node) memberChanges() int {
	log, _ := os.ReadFile(n.LogFile()) // without it the fault counts as missed
	return bytes.Count(log, []byte("updating configuration"))
}

// killInRemoval kills and restarts the leader while it removes a follower. The disk of the leader is slow, and the kill
// comes just before or after the leader has written the new member list.
func (c *cluster) killInRemoval(n *node) error {
	const delay = 400 * time.Millisecond
	leader := c.leader()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	tracer, err := startTracer(leader, delay, "")
	if err != nil {
		return err
	}
	changes := leader.memberChanges()
	removal := c.memberCommand(ctx, leader, "remove", n)
	if err := removal.Start(); err != nil {
		tracer.stop()
		return err
	}
	begun := eventually(5*sessionTime, func() bool {
		return tracer.saw(memberList) || c.whole != nil && leader.memberChanges() > changes // a data key hides the list from strace
	})
	time.Sleep(durations{delay / 4, delay * 5 / 4}.pick(c.random))
	err = leader.Signal(os.Kill)
	tracer.stop() // the end of a traced process is reported to strace first
	leader.Kill()
	cancel()
	_ = removal.Wait() // the removal has failed, or it has not
	c.missed = !begun
	return errors.Join(err, c.start(leader))
}

// changeMember repeats a command of "grove member" until the leader has the wanted members.
func (c *cluster) changeMember(command string, n *node, wanted func([]testcluster.Member) bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	said := []byte("no member leads")
	for sleep.For(ctx, 100*time.Millisecond) {
		for _, leader := range c.all() {
			s := leader.Status()
			if !s.Leads() {
				continue
			}
			if wanted(s.Members) {
				return nil
			}
			if out, _ := c.memberCommand(ctx, leader, command, n).CombinedOutput(); len(out) > 0 { // the member list tells the outcome
				said = bytes.TrimSpace(out)
			}
		}
	}
	return fmt.Errorf("grove member %s %s has not succeeded within %v: %s", command, n.ID, patience, said)
}

func (c *cluster) memberCommand(ctx context.Context, at *node, command string, n *node) *exec.Cmd {
	login := []string{"--auth", superLogin}
	if c.whole != nil {
		login = c.whole.adminFlags()
	}
	return exec.CommandContext(ctx, c.cfg.Binary, append(login, "--server", at.ZooKeeper, "member", command, n.ID)...)
}
