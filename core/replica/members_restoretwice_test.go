package replica

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/leap"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
)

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
