package replica

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// These tests show what a node says when it has no leader or cannot join. Time is virtual (testing/synctest).

// logOutput keeps what nodes log.
type logOutput struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *logOutput) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logOutput) count(words string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), words)
}

// to makes the nodes of a test log here.
func (l *logOutput) to(c *Config) { c.Logger = slog.New(slog.NewTextHandler(l, nil)) }

// A member is removed, once while it runs and once while it is down. Both times it learns that it was removed, and logs it
// once. When it is a member again, it has a leader and no such reason any more.
func TestRemovedNodeLearnsWhyItHasNoLeader(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		for round, down := range []bool{false, true} {
			if down {
				c.kill(n)
			}
			if _, err := leader.log.Remove(soon(t), n.cfg.ID, 0); err != nil {
				t.Fatal(err)
			}
			if down {
				c.start(n)
			}
			c.settle()
			if why := n.log.Status().NoLeader; !errors.Is(why, membership.ErrRemoved) || logged.count("this node was removed from the cluster") != round+1 {
				t.Errorf("removed while it is down: %v: the reason is %v, want ErrRemoved, logged once; log:\n%s", down, why, &logged.text)
			}
			_, add := leader.log.AddObserver(soon(t), memberAt(n.cfg.ID, n.cfg.ID), 0)
			_, promote := leader.log.Promote(soon(t), n.cfg.ID, 0)
			if err := errors.Join(add, promote); err != nil {
				t.Fatal(err)
			}
			c.settle()
			n.propose(t, "a member again")
			if why := n.log.Status().NoLeader; why != nil {
				t.Errorf("the node has a leader, and a reason why it has none: %v", why)
			}
		}
		c.kill(leader)
		c.kill(followers[1])
		c.settle()
		if why := n.log.Status().NoLeader; why != nil {
			t.Errorf("the node is a member and the others are down, and the reason is %v, want none", why)
		}
	})
}

// The member list has a wrong address for a member, so the leader does not reach it. After some seconds the member learns
// both addresses. When no other node runs, it does not believe that it was removed.
func TestMemberWithAWrongAddressLearnsIt(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		c.killBeforeMove(n)
		// AddObserver would refuse this address.
		if err := leader.log.raft.AddVoter(raft.ServerID(n.cfg.ID), "wrong:2888", 0, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		leader.log.changed.send() // as every change of the members does
		c.start(n)
		pass(4 * time.Second)
		if why := n.log.Status().NoLeader; why != nil {
			t.Errorf("the reason is %v after 4s, want none: the leader may still find the node", why)
		}
		c.settle()
		want := "the leader cannot reach this node at wrong:2888, its address in the member list; this node's address is " + simnet.Addr(n.cfg.ID)
		if why := n.log.Status().NoLeader; why == nil || !strings.Contains(why.Error(), want) || logged.count(want) != 1 {
			t.Errorf("the reason is %v, want %q, logged once", why, want)
		}
		c.kill(leader)
		c.kill(followers[1])
		c.settle()
		if why := n.log.Status().NoLeader; errors.Is(why, membership.ErrRemoved) {
			t.Errorf("no other node runs, and the reason is %v", why)
		}
	})
}

// A node without data has another address of n2 in its list than the cluster. It waits, and says what to do.
func TestNewNodeWithAnotherMemberList(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
		n3 := c.add("n3")
		n3.cfg.Members = []cluster.Member{memberAt("n1", "n1"), memberAt("n2", "other"), memberAt("n3", "n3")}
		c.start(n3)
		c.settle()
		why := n3.log.Status().NoLeader
		if !errors.Is(why, membership.ErrOtherCluster) || !strings.Contains(why.Error(), "cluster.members must be the list with which the cluster began") {
			t.Errorf("the reason is %v, want ErrOtherCluster and advice", why)
		}
	})
}

// While n3 was down, n1 and n2 lost their data folders and started as a new cluster of two. n3 has the log of the old one,
// and says what to do.
func TestMemberOfAClusterThatWasReplaced(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		for i, n := range c.nodes {
			c.kill(n)
			if i < 2 {
				c.wipe(n)
				n.cfg.Members = n.cfg.Members[:2]
			}
		}
		for _, n := range c.nodes {
			c.start(n)
		}
		c.settle()
		why := c.nodes[2].log.Status().NoLeader
		if !errors.Is(why, membership.ErrOtherCluster) || !strings.Contains(why.Error(), "than n1, n2") {
			t.Errorf("the reason is %v, want ErrOtherCluster and advice", why)
		}
	})
}

// A node asks at four addresses to be added, and no member answers there. Open fails after thirty seconds, or when the
// caller gives up. The log, and then the error, say what is wrong at each address.
func TestJoinNamesWhatIsWrongAtEachAddress(t *testing.T) {
	t.Parallel()
	for _, giveUp := range []time.Duration{0, 10 * time.Second} {
		var logged logOutput
		inBubble(t, 1, logged.to, func(t *testing.T, c *testNodes) {
			for host, serve := range map[string]func(net.Conn){
				"silent": func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) },
				"closes": func(conn net.Conn) { _, _ = io.ReadFull(conn, make([]byte, 20)) }, // a part of the request
			} {
				l := c.net.Listen(host)
				defer l.Close()
				go func() {
					for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
						serve(conn)
						conn.Close()
					}
				}()
			}
			c.kill(c.nodes[0])
			n2 := c.joining("n2", c.nodes[0])
			n2.cfg.Join = append(n2.cfg.Join, simnet.Addr("nothing"), simnet.Addr("silent"), simnet.Addr("closes"))
			start, want := time.Now(), 30*time.Second
			if giveUp > 0 {
				stop := make(chan struct{})
				time.AfterFunc(giveUp, func() { close(stop) })
				n2.cfg.GiveUp, want = stop, giveUp
			}
			err := c.open(n2)
			if took := time.Since(start).Round(time.Second); err == nil || took != want {
				t.Errorf("%v after %v, want an error after %v", err, took, want)
			}
			for _, words := range []string{
				"dial n1: refused", "dial nothing: no node has this name", "ask silent:2888: it accepted the connection and did not answer",
				"ask closes:2888: it closed the connection",
			} {
				if !strings.Contains(err.Error(), words) || logged.count(words) == 0 {
					t.Errorf("%q is missing in the error %q, or in the log", words, err)
				}
			}
		})
	}
}

// A node with the data of one cluster cannot join another.
func TestNodeOfAnotherClusterCannotJoin(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		other := c.add("x1")
		c.start(other)
		c.settle()
		c.kill(other)
		other.cfg.Join = []string{simnet.Addr("n1")}
		want := "this is cluster " + c.nodes[0].log.Status().Cluster
		if err := c.open(other); !errors.Is(err, membership.ErrOtherCluster) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want ErrOtherCluster with %q", err, want)
		}
	})
}
