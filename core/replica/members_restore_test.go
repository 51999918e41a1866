package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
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
