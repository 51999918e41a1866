package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
)

// restore starts a new cluster with the data of a stopped node. Its nodes are m1, m2 and so on.
func (c *testNodes) restore(from *testNode, size int) (restored []*testNode) {
	c.t.Helper()
	var members []cluster.Member
	for i := range size {
		id := fmt.Sprintf("m%d", i+1)
		members = append(members, memberAt(id, id))
	}
	for _, m := range members {
		n := c.add(m.ID)
		n.cfg.Members = members
		if err := createFrom(from.cfg.Dir, n.cfg.Dir, members); err != nil {
			c.t.Fatal(err)
		}
		restored = append(restored, n)
	}
	for _, n := range restored {
		c.start(n)
	}
	c.settle()
	return restored
}

// createFrom makes the data folder of a restored node from the snapshot and the log of another folder.
func createFrom(from, dir string, members []cluster.Member) (err error) {
	f, err := disk.OpenFolder(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	backup := disk.Backup{Name: "backup"}
	snapshots, err := f.Snapshots()
	if err != nil {
		return err
	}
	if len(snapshots) > 0 {
		content, err := f.OpenSnapshot(snapshots[0].ID)
		if err != nil {
			return err
		}
		defer content.Close()
		backup.Snapshot, backup.Index, backup.Term = content, snapshots[0].Index, snapshots[0].Term
	}
	backup.Entries = f.Entries(backup.Index + 1)
	return disk.Create(dir, members, backup)
}

// A cluster of two is restored from the snapshot and the log of a stopped node. It has all the records, its own members and
// a new cluster id, and accepts new records.
func TestRestoredCluster(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, keepNoLog, func(t *testing.T, c *testNodes) {
		old := c.nodes[0]
		oldCluster := old.log.Status().Cluster
		stoppedNode(t, c)
		restored := c.restore(old, 2)
		restored[0].propose(t, "new")
		if got, want := c.same(), append(old.state(), "new"); !slices.Equal(got, want) {
			t.Errorf("%d records, want the %d of the backup and a new one", len(got), len(want)-1)
		}
		id := restored[0].log.Status().Cluster
		for _, n := range restored {
			if got, want := n.lists(), []string{"m1 m2"}; !slices.Equal(got, want) {
				t.Errorf("the machine of %s got the member lists %q, want %q", n.cfg.ID, got, want)
			}
			if got := n.log.Status().Cluster; got == oldCluster || got != id {
				t.Errorf("%s belongs to cluster %s, m1 to %s, and the backup is of %s", n.cfg.ID, got, id, oldCluster)
			}
		}
		checkConfiguredMembers(t, c, restored[0])
	})
}

func TestConfiguredMembersAfterAChange(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, nil, func(t *testing.T, c *testNodes) { checkConfiguredMembers(t, c, c.nodes[0]) })
}

// checkConfiguredMembers changes the members of a cluster. A node can still be configured with the list with which the
// cluster began, and not with one that the cluster never had.
func checkConfiguredMembers(t *testing.T, c *testNodes, n *testNode) {
	t.Helper()
	if _, err := n.log.AddObserver(soon(t), memberAt("x", "x"), 0); err != nil {
		t.Fatal(err)
	}
	c.settle()
	c.stop(n)
	c.start(n)
	c.settle()
	c.stop(n)
	n.cfg.Members = append(slices.Clone(n.cfg.Members), memberAt("y", "y"))
	if err := c.open(n); err == nil || !strings.Contains(err.Error(), "y=y:2888]. cluster.members cannot add") {
		t.Errorf("started with a list that the cluster never had: %v", err)
	}
}

// The backup has no snapshot. The machine gets all entries, with the old member list in its place, because it may have used
// that list.
func TestRestoreAWholeLog(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		old := c.nodes[0]
		old.propose(t, "record")
		c.settle()
		c.stop(old)
		n := c.restore(old, 1)[0]
		if got, want := n.lists(), []string{"n1", "m1"}; !slices.Equal(got, want) || n.memberLists()[0] != old.memberLists()[0] {
			t.Errorf("the machine got the member lists %q, want %q, the first in its old place", n.memberLists(), want)
		}
		if got := n.state(); !slices.Equal(got, []string{"record"}) {
			t.Errorf("records %q", got)
		}
	})
}

// loseDisk gives a node an empty disk, and starts the node twice with its configuration. The node must vote again.
func (c *testNodes) loseDisk(n *testNode, want string) {
	c.t.Helper()
	c.kill(n)
	c.wipe(n)
	c.start(n)
	c.settle()
	c.stop(n)
	c.start(n)
	c.settle()
	n.propose(c.t, "from "+n.cfg.ID)
	c.same()
	members := n.log.Status().Members
	if got := idsOf(members); got != want || slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Observer }) {
		c.t.Fatalf("%s has the members %v, want the voters %s", n.cfg.ID, members, want)
	}
}

// restoreWithout3 restores n1, n2 and n4, which has replaced n3. Their configurations do not have that list.
func (c *testNodes) restoreWithout3() (n1, n2, n4 *testNode) {
	n1, n2 = c.nodes[0], c.nodes[1]
	n1.propose(c.t, "old")
	c.settle()
	for _, n := range c.nodes {
		c.stop(n)
	}
	n4 = c.joining("n4", n1, n2)
	old, err := disk.OpenFolder(n1.cfg.Dir)
	if err != nil {
		c.t.Fatal(err)
	}
	defer old.Close()
	for _, n := range []*testNode{n1, n2, n4} {
		n.cfg.Dir += "-restored"
		backup := disk.Backup{Entries: old.Entries(1), Configured: n.cfg.Members}
		if err := disk.Create(n.cfg.Dir, []cluster.Member{n1.place(), n2.place(), n4.place()}, backup); err != nil {
			c.t.Fatal(err)
		}
		c.start(n)
	}
	c.settle()
	return n1, n2, n4
}

func TestEveryRestoredMemberSurvivesTheLossOfItsDisk(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n4 := c.restoreWithout3()
		for _, n := range []*testNode{n2, n4, n1} {
			c.loseDisk(n, "n1 n2 n4")
		}
	})
}

// Without a leader, a restored member that has lost its disk waits, and does not blame its configuration.
func TestRestoredMemberWithoutDataWaitsForALeader(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		_, n2, n4 := c.restoreWithout3()
		c.kill(n4)
		c.kill(n2)
		c.wipe(n2)
		c.start(n2)
		pass(10 * time.Second)
		if why := fmt.Sprint(n2.log.members.NoLeaderReason()); !strings.Contains(why, "waits until their leader takes it back") {
			t.Errorf("n2 says: %s", why)
		}
		c.start(n4)
		c.settle()
		c.same()
	})
}

// After a rescue only the survivor has the first list, and the other members have joined.
func TestRescuedMemberSurvivesTheLossOfItsDisk(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n3 := c.loseSite()
		for _, n := range []*testNode{n1, n2} {
			c.wipe(n)
			n.cfg.Members, n.cfg.Join = nil, []string{n3.place().Addr}
			c.start(n)
			c.settle()
		}
		c.loseDisk(n3, "n1 n2 n3")
		c.loseDisk(n1, "n1 n2 n3")

		// A node at another address is not that member, whether it has a list or joins.
		c.kill(n3)
		stranger := c.add("elsewhere")
		stranger.host, stranger.cfg.ID = "elsewhere", "n3"
		stranger.cfg.Members = []cluster.Member{n1.place(), n2.place(), stranger.place()}
		c.start(stranger)
		pass(10 * time.Second)
		if why := stranger.log.members.NoLeaderReason(); !errors.Is(why, membership.ErrOtherCluster) {
			t.Errorf("the node at another address says: %v", why)
		}
		c.kill(stranger)
		stranger.cfg.Members, stranger.cfg.Join = nil, []string{n1.place().Addr}
		if err := c.open(stranger); err == nil || !strings.Contains(err.Error(), "remove the member first") {
			t.Errorf("the node at another address joins: %v", err)
		}
	})
}
