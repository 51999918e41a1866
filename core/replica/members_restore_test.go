package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/backup/leap"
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

// restores is a stopped cluster with a backup that has the record "saved".
type restores struct {
	*testNodes
	backup string
}

func withBackup(t *testing.T, size int, story func(*testing.T, restores)) {
	t.Parallel()
	inBubble(t, size, nil, func(t *testing.T, c *testNodes) {
		c.nodes[0].propose(t, "saved")
		pass(time.Second)
		r := restores{c, c.nodes[0].cfg.Dir}
		r.killRunning()
		story(t, r)
	})
}

func (r restores) killRunning() {
	for _, n := range r.running() {
		r.kill(n)
	}
}

func (r restores) restoreOn(nodes ...*testNode) {
	r.t.Helper()
	for _, n := range nodes {
		r.wipe(n)
		if err := createFrom(r.backup, n.cfg.Dir, n.cfg.Members); err != nil {
			r.t.Fatal(err)
		}
		files, _ := filepath.Glob(filepath.Join(n.cfg.Dir, "*", "*.wal"))
		for _, name := range files { // every start would read 64 MiB of zeros
			if err := os.Truncate(name, 64<<10); err != nil {
				r.t.Fatal(err)
			}
		}
	}
}

func (r restores) run(nodes ...*testNode) {
	r.t.Helper()
	for _, n := range nodes {
		r.start(n)
	}
	r.settle()
}

// expectVoters checks that all running nodes have these records, and a vote.
func (r restores) expectVoters(records ...string) {
	r.t.Helper()
	if got := r.same(); !slices.Equal(got, records) {
		r.t.Errorf("the records are %q, want %q", got, records)
	}
	if members := r.running()[0].log.members.Members(); slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Observer }) {
		r.t.Errorf("the members are %v", members)
	}
}

func (r restores) expectReason(n *testNode, want string) {
	r.t.Helper()
	if why := fmt.Sprint(n.log.Status().NoLeader); !strings.Contains(why, want) {
		r.t.Errorf("%s has no leader because of %q, want %q", n.cfg.ID, why, want)
	}
}

func TestEveryRestoreHasItsOwnIDAndTerms(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			withBackup(t, size, func(t *testing.T, r restores) {
				var before Status
				for range 2 {
					pass(12345 * time.Microsecond)
					r.restoreOn(r.nodes...)
					r.run(r.nodes...)
					first := r.nodes[0].log.Status()
					r.killRunning()
					r.run(r.nodes...)
					if r.id().String() != first.Cluster || first.Cluster == before.Cluster || first.Term/leap.TermBlock <= before.Term/leap.TermBlock ||
						first.Term%leap.TermBlock > 100 {
						t.Errorf("%s in term %d follows %s in term %d, and restarts as %v", first.Cluster, first.Term, before.Cluster, before.Term, r.id())
					}
					before = r.nodes[0].log.Status()
					r.killRunning()
				}
			})
		})
	}
}

// The second restore leaves out n1, which runs all the time. It stays out until its folder is empty.
func TestMemberOfAnEarlierRestoreStaysOut(t *testing.T) {
	withBackup(t, 3, func(t *testing.T, r restores) {
		old, n2, n3 := r.nodes[0], r.nodes[1], r.nodes[2]
		r.restoreOn(r.nodes...)
		r.run(r.nodes...)
		old.propose(t, "first")
		pass(time.Second)
		r.kill(n2)
		r.restoreOn(n2)
		r.run(n2)
		r.expectReason(n2, "n1 has the data of cluster")

		r.kill(n3)
		r.restoreOn(n3)
		r.run(n3)
		n2.propose(t, "second")
		r.expectReason(old, "another cluster than n2, n3")
		if level := n2.log.Levels(soon(t))["n1"]; level != 0 {
			t.Errorf("a member of another cluster is said to have feature level %d", level)
		}
		pass(time.Second)
		r.kill(n3)
		r.settle()
		r.expectReason(n2, "<nil>") // it lacks a majority, and is not the one with the wrong data

		r.kill(old)
		r.wipe(old)
		r.run(old, n3)
		r.expectVoters("saved", "second")
	})
}

// n1 was restored with the first cluster, and starts only when the second one runs.
func TestRestoredMemberStartsLate(t *testing.T) {
	withBackup(t, 3, func(t *testing.T, r restores) {
		r.restoreOn(r.nodes[0])
		for _, record := range []string{"first", "second"} {
			r.killRunning()
			r.restoreOn(r.nodes[1:]...)
			r.run(r.nodes[1:]...)
			r.nodes[1].propose(t, record)
			pass(time.Second)
		}
		r.run(r.nodes[0])
		r.expectVoters("saved", "second")
	})
}

func TestEmptyMembersFoundNothingBesideARestoredOne(t *testing.T) {
	withBackup(t, 3, func(t *testing.T, r restores) {
		r.restoreOn(r.nodes[2])
		r.wipe(r.nodes[0])
		r.wipe(r.nodes[1])
		r.run(r.nodes...)
		r.expectReason(r.nodes[2], "n1 has no data; n2 has no data")
		r.expectReason(r.nodes[0], "2 of 3 voters have none")
		r.kill(r.nodes[1])
		r.restoreOn(r.nodes[1])
		r.run(r.nodes[1])
		r.expectVoters("saved")
	})
}

func TestRestoredMembersCrashWhileTheyAgree(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withBackup(t, 3, func(t *testing.T, r restores) {
				random := rand.New(rand.NewPCG(seed, 0))
				r.restoreOn(r.nodes...)
				for range 12 {
					if n := r.nodes[random.IntN(3)]; n.log == nil {
						r.start(n)
					} else {
						r.kill(n)
					}
					pass(time.Duration(random.IntN(150)) * time.Millisecond)
				}
				r.startAll()
				r.expectVoters("saved")
			})
		})
	}
}

// Release 0.4.0 has started two of three restored members, with the id of their folders. The cluster keeps that id, and
// admits the third member, and one that has lost its folder.
func TestRestoreThatAnEarlierReleaseHasStarted(t *testing.T) {
	withBackup(t, 3, func(t *testing.T, r restores) {
		r.restoreOn(r.nodes...)
		id := cluster.RestoredID(r.nodes[0].cfg.Members, "backup")
		for _, n := range r.nodes[:2] {
			n.inStore(t, func(s *disk.Store) error { return s.Mark(id) })
		}
		r.run(r.nodes...)
		r.expectVoters("saved")
		r.kill(r.nodes[0])
		r.wipe(r.nodes[0])
		r.run(r.nodes[0])
		r.expectVoters("saved")
		if r.id() != id {
			t.Errorf("the id has changed from %v to %v", id, r.id())
		}
	})
}
