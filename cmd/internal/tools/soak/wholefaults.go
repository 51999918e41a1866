package soak

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/machine"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
)

// pastSilence is long enough for a silent watcher to be found.
var pastSilence = durations{teams.SilenceLimit + 5*time.Second, teams.SilenceLimit + 7*time.Second}

// wholeFaults are the faults that need Config.Whole.
var wholeFaults = slices.Concat(
	[]fault{
		ofTeams("new-password", (*teams.Teams).ReplacePassword), ofTeams("new-token", (*teams.Teams).ReplaceToken),
		ofTeams("new-account", (*teams.Teams).ReplaceAccount), newSpace,
		largestDelete, deletion(teams.ByKeeper), deletion(teams.ByHTTP), deletion(teams.ByLease), deletion(teams.BySession),
		renewal("new-certificates", ""), renewal("new-member-ca", "members"), renewal("new-client-ca", "clients"),
		{name: "new-key", do: rotateKey, undo: restartAll, whole: true, disruption: mayDisconnectAll},
		dnsFault("no-dns", machine.State{}), dnsFault("hung-dns", machine.State{DNSHangs: true}),
		restoreTwice,
	},
	atBoth(clockJump("clock-ahead", 400*24*time.Hour)), atBoth(clockJump("clock-behind", -400*24*time.Hour)),
	atBoth(fault{name: "cut-off", do: cutOff, undo: (*cluster).heal, nodes: 3, relay: true, whole: true, lasts: pastSilence}),
)

// largestDelete has more changes than NATS has memory for, so it causes a gap.
var largestDelete = deletion(teams.ByPrefix)

// newSpace causes a gap in the streams of its team.
var newSpace = ofTeams("new-space", (*teams.Teams).ReplaceSpace)

func nothing(*cluster, *node) error { return nil }

func ofTeams(name string, do func(*teams.Teams) error) fault {
	return fault{name: name, do: func(c *cluster, _ *node) error { return do(c.whole.teams) }, undo: nothing, whole: true}
}

func deletion(way teams.Deletion) fault {
	return ofTeams("delete-"+string(way), func(ts *teams.Teams) error { return ts.DeleteMany(way) })
}

// renewal returns a fault that replaces certificates, and then restarts the leader, so that the members connect anew.
func renewal(name, authority string) fault {
	return fault{name: name, at: atLeader, do: func(c *cluster, _ *node) error { return c.whole.renew(authority) }, undo: stopAndStart, whole: true}
}

func stopAndStart(c *cluster, n *node) error {
	if err := n.Stop(); err != nil {
		return err
	}
	if err := c.start(n); err != nil {
		return err
	}
	return c.await(context.Background())
}

func rotateKey(c *cluster, _ *node) error {
	_, err := c.whole.run("key", "rotate", c.whole.keyFile())
	return err
}

func restartAll(c *cluster, _ *node) error {
	for _, n := range c.nodes {
		if err := stopAndStart(c, n); err != nil {
			return err
		}
	}
	return nil
}

// dnsFault returns a fault that breaks the name service of all nodes, and kills the leader. The others must elect one.
func dnsFault(name string, broken machine.State) fault {
	do := func(c *cluster, leader *node) error {
		if err := setMachines(broken, c.nodes...); err != nil {
			return err
		}
		time.Sleep(5 * machine.Interval)
		if err := leader.crash(); err != nil {
			return err
		}
		if !eventually(patience, func() bool { return c.leader().Status().Leads() }) {
			return fmt.Errorf("the other members have elected no leader within %v", patience)
		}
		return nil
	}
	undo := func(c *cluster, leader *node) error {
		if err := setMachines(c.whole.healthy, c.nodes...); err != nil {
			return err
		}
		return c.start(leader)
	}
	return fault{name: name, at: atLeader, do: do, undo: undo, nodes: 3, whole: true}
}

func clockJump(name string, offset time.Duration) fault {
	do := func(c *cluster, n *node) error {
		wrong := c.whole.healthy
		wrong.ClockOffset = offset
		return setMachines(wrong, n)
	}
	undo := func(c *cluster, n *node) error { return setMachines(c.whole.healthy, n) }
	return fault{name: name, do: do, undo: undo, whole: true, lasts: durations{2 * time.Second, 5 * time.Second}}
}

func cutOff(c *cluster, n *node) error {
	c.isolate(n)
	return nil
}
