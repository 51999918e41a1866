package replica

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
)

// These tests show how a member without data finds its cluster when its configuration is outdated.

// addVoter starts a node that joins through a member, and waits for its vote.
func (c *testNodes) addVoter(id string, via *testNode) *testNode {
	n := c.joining(id, via)
	c.start(n)
	c.settle()
	return n
}

// grow adds two voters to a cluster of one, and writes a record. The configuration of n1 still names only n1.
func (c *testNodes) grow() (n1, n2, n3 *testNode) {
	n1 = c.nodes[0]
	n2, n3 = c.addVoter("n2", n1), c.addVoter("n3", n1)
	n1.propose(c.t, "kept")
	c.settle()
	return n1, n2, n3
}

// expectReturn checks that a node has the record of grow, and that it was an observer before it got its vote back.
func (c *testNodes) expectReturn(n *testNode, members string) {
	c.t.Helper()
	c.settle()
	if got := c.same(); !slices.Equal(got, []string{"kept"}) {
		c.t.Errorf("records %q", got)
	}
	want := []string{strings.Replace(members, n.cfg.ID, n.cfg.ID+"*", 1), members}
	if got := n.lists(); len(got) < 2 || !slices.Equal(got[len(got)-2:], want) {
		c.t.Errorf("%s got the member lists %q, want them to end with %q", n.cfg.ID, got, want)
	}
}

func TestEmptyFirstMemberReturnsToTheClusterThatCallsIt(t *testing.T) {
	t.Parallel()
	for _, leader := range []int{0, 1} { // the others are in an election if n1 was the leader
		inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
			n1, _, _ := c.grow()
			c.makeLeader(c.nodes[leader])
			c.kill(n1)
			c.wipe(n1)
			c.start(n1)
			c.expectReturn(n1, "n1 n2 n3")
			c.stop(n1)
			c.start(n1) // with a log, and the same configuration
			c.same()
		})
	}
}

// Only a candidate calls. With the vote of the empty n1 it would win, although it lacks a record.
func TestEmptyFirstMemberWaitsForALeader(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1 := c.nodes[0]
		n2, n3 := c.addVoter("n2", n1), c.addVoter("n3", n1)
		c.kill(n2)
		n1.propose(t, "kept")
		c.settle()
		c.kill(n1)
		c.kill(n3)
		c.wipe(n1)
		c.start(n2)
		c.start(n1)
		c.settle()
		if why := fmt.Sprint(n1.log.Status().NoLeader); !strings.Contains(why, "n2 at n2:2888 counts this server as a member") {
			t.Errorf("n1 says: %s", why)
		}
		c.kill(n2) // the calls end
		if pass(time.Minute); n1.log.Status().LastIndex > 0 {
			t.Fatal("n1 has begun a log")
		}
		c.start(n2)
		c.start(n3)
		c.expectReturn(n1, "n1 n2 n3")
	})
}

func TestEmptyMemberReturnsAfterAllItsCompanionsWereReplaced(t *testing.T) {
	t.Parallel()
	for name, join := range map[string][]string{"founder": nil, "with cluster.join": {"n2:2888", "n3:2888"}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
				n1 := c.nodes[0]
				n1.propose(t, "kept")
				for i, id := range []string{"n4", "n5"} {
					c.addVoter(id, n1)
					c.makeLeader(n1)
					if _, err := n1.log.Remove(soon(t), c.nodes[i+1].cfg.ID, 0); err != nil {
						t.Fatal(err)
					}
					c.kill(c.nodes[i+1])
				}
				c.kill(n1)
				c.wipe(n1)
				if join != nil {
					n1.cfg.Members, n1.cfg.Join = nil, join
				}
				c.start(n1)
				c.expectReturn(n1, "n1 n4 n5")
			})
		})
	}
}

// The address of the dead n1 leads to a new server, which has another name or another address of its own.
func TestAnotherClusterDoesNotCaptureANewServer(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1, n2, _ := c.grow()
		c.kill(n1)
		other := c.add("other")
		other.host = "n1"
		c.start(other)
		c.settle()
		other.propose(t, "own")
		c.kill(other)

		namesake := c.add("n1")
		namesake.host, namesake.cfg.Members = "new", []cluster.Member{memberAt("n1", "new")}
		c.net.Redirect("n1", "new")
		c.start(namesake)
		c.settle()
		if s := namesake.log.Status(); s.LastIndex > 0 || !strings.Contains(fmt.Sprint(s.NoLeader), "a member at n1:2888, and not at new:2888") {
			t.Errorf("the new server has %d entries, and says: %v", s.LastIndex, s.NoLeader)
		}
		c.kill(namesake)

		namesake.cfg.Members, namesake.cfg.Join = nil, []string{"down:2888"}
		if err := c.open(namesake); err == nil {
			t.Error("the new server has joined the cluster of the caller")
		}
		if got := idsOf(n2.log.Status().Members); got != "n1 n2 n3" {
			t.Errorf("members %q", got)
		}
	})
}

// No member can call when n1 starts, so it founds a cluster. It stops serving at the first call.
func TestSecondClusterServesNoClientsWhileItIsCalled(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n3 := c.grow()
		for _, n := range c.nodes {
			c.kill(n)
		}
		c.wipe(n1)
		c.start(n1)
		c.settle()
		n2.cfg.Join, n3.cfg.Join = nil, nil // or they would refuse to start beside n1
		c.start(n2)
		c.start(n3)
		pass(callWithin)
		if err := n1.log.Propose([]byte("split")); err == nil || n1.log.Trouble() != SecondCluster {
			t.Errorf("n1 answers a write with %v, and has the trouble %q", err, n1.log.Trouble())
		}
		c.settle()
		c.stop(n1)
		if err := c.open(n1); err == nil || !strings.Contains(err.Error(), membership.SecondClusterText) {
			t.Fatalf("the next start ends with %v", err)
		}
		c.wipe(n1)
		c.start(n1)
		c.expectReturn(n1, "n1 n2 n3")
	})
}

// callWithin is the time in which members that start call a voter, and its watchdog notices the call.
const callWithin = 2 * time.Second

// The operator has given up the other members. The new cluster serves when they stop, and later they cannot disturb it.
func TestEstablishedServerOnlyWarnsOfACaller(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1, n2, _ := c.grow()
		for _, n := range c.nodes {
			c.kill(n)
		}
		c.wipe(n1)
		c.start(n1)
		n2.cfg.Join = nil
		c.start(n2)
		c.settle()
		c.kill(n2)
		if pass(time.Minute); n1.log.MemberWarnings() != nil {
			t.Errorf("n1 still warns: %q", n1.log.MemberWarnings())
		}
		n1.propose(t, "new")
		for range 2 {
			c.stop(n1)
			c.start(n1)
		}
		c.start(n2)
		c.settle()
		n1.propose(t, "newer")
		if got := n1.log.MemberWarnings(); len(got) != 1 || !strings.Contains(got[0], "counts this server as its member, or did in the last 30s") {
			t.Errorf("n1 warns: %q", got)
		}
	})
}

func TestServerOnLoopbackDoesNotWaitForACall(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n := c.add("alone")
		n.host = "localhost"
		began := time.Now()
		if c.start(n); time.Since(began) > 0 {
			t.Errorf("the start took %v", time.Since(began))
		}
	})
}

func TestMembersWithJoinDoNotWaitForEachOtherAtTheStart(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1, n2, _ := c.grow()
		for _, n := range c.nodes {
			c.kill(n)
		}
		c.net.Cut("n1", "n3")
		n1.cfg.Members, n1.cfg.Join = nil, []string{"n3:2888"}
		opened := make(chan error)
		go func() { opened <- c.open(n1) }() // it waits for n3
		pass(time.Millisecond)
		began := time.Now()
		if c.start(n2); time.Since(began) > time.Second {
			t.Errorf("n2 has waited %v for n1", time.Since(began))
		}
		if err := <-opened; err != nil {
			t.Fatal(err)
		}
	})
}

// noteVotersBesideData gives a node a file that testNodes.wipe does not delete.
func noteVotersBesideData(c *Config) { c.VotersFile = c.Dir + ".last-voters" }

// No member can call when the empty n1 starts. Its note keeps it from founding a cluster.
func TestEmptyFirstMemberRemembersThatItsClusterHasGrown(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, noteVotersBesideData, func(t *testing.T, c *testNodes) {
		n1, n2, n3 := c.grow()
		pass(callWithin)
		for _, n := range c.nodes {
			c.kill(n)
		}
		c.wipe(n1)
		for range 2 {
			c.start(n1)
			pass(time.Minute)
			if s := n1.log.Status(); s.LastIndex > 0 || !strings.Contains(fmt.Sprint(s.NoLeader), "delete "+n1.cfg.VotersFile) {
				t.Fatalf("n1 has %d entries, and says: %v", s.LastIndex, s.NoLeader)
			}
			c.stop(n1)
		}
		for _, n := range []*testNode{n1, n2, n3} {
			c.start(n)
		}
		c.expectReturn(n1, "n1 n2 n3")
	})
}

func TestMemberThatIsAloneFoundsAClusterAgain(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, noteVotersBesideData, func(t *testing.T, c *testNodes) {
		n1 := c.nodes[0]
		pass(callWithin)
		if _, err := os.Stat(n1.cfg.VotersFile); err == nil {
			t.Error("a server that has always been alone has written a file")
		}
		n2 := c.addVoter("n2", n1)
		pass(callWithin)
		if text, err := os.ReadFile(n1.cfg.VotersFile); !strings.HasSuffix(string(text), "\nn1=n1:2888,n2=n2:2888\n") {
			t.Errorf("n1 has noted %q: %v", text, err)
		}
		c.makeLeader(n1)
		if _, err := n1.log.Remove(soon(t), "n2", 0); err != nil {
			t.Fatal(err)
		}
		c.kill(n2)
		pass(time.Minute)
		c.kill(n1)
		c.wipe(n1)
		c.start(n1)
		c.settle()
		n1.propose(t, "new")
	})
}

func TestMemberNotesTheVotersWhenItStops(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, noteVotersBesideData, func(t *testing.T, c *testNodes) {
		n1, _, _ := c.grow()
		c.makeLeader(n1)
		pass(callWithin)
		_, err := n1.log.Remove(soon(t), "n3", 0)
		if err != nil {
			t.Fatal(err)
		}
		c.stop(n1)
		if text, err := os.ReadFile(n1.cfg.VotersFile); !strings.HasSuffix(string(text), "\nn1=n1:2888,n2=n2:2888\n") {
			t.Errorf("n1 has noted %q: %v", text, err)
		}
	})
}

func TestGrownMemberWarnsOnlyIfItCannotNoteTheVoters(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]int{"last-voters": 0, "missing/last-voters": 1, "": 1} {
		inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
			n1, _, _ := c.grow()
			c.stop(n1)
			var logged bytes.Buffer
			n1.cfg.Logger = slog.New(slog.NewTextHandler(&logged, nil))
			if name != "" {
				n1.cfg.VotersFile = filepath.Join(t.TempDir(), name)
			}
			c.start(n1)
			pass(10 * time.Second)
			c.stop(n1)
			if got := strings.Count(logged.String(), "could start a second cluster"); got != want {
				t.Errorf("with the file %q, n1 has warned %d times, want %d", name, got, want)
			}
		})
	}
}
