package core

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// A node loses a write of its tree, as a fault of its memory or of this program could cause. The comparison finds the node,
// and it copies the data of the leader. A leader that differs hands the leadership over first.
func TestNodeWithOtherDataCopiesTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		awaitLevel(t, c.nodes[0]) // below it the members compare nothing
		client := openClient(t, c.nodes[0], sdk.Login{})
		client.must(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte("right"), ACL: sdk.OpenACL()})
		c.agree()
		for _, who := range []string{"a follower", "the leader"} {
			leader, followers := c.leader()
			differs := c.nodes[leader]
			if who == "a follower" {
				differs = c.nodes[followers[0]]
			}
			damage(t, differs)
			var compared time.Time
			await(t, who+" has the right data again", func() bool {
				if time.Since(compared) > 5*time.Second { // as the chores do, because a comparison may be lost
					compared = time.Now()
					c.nodes[leader].chores.comparer.compare()
				}
				differs.sessions.lock.RLock()
				defer differs.sessions.lock.RUnlock()
				data, _, _, _ := differs.sessions.state.Tree.Get("/a")
				return string(data) == "right" && differs.leadership.NotServing() == nil
			})
			c.agree()
		}
	})
}

// digestCounter is a log that counts the proposals of a comparer.
type digestCounter struct {
	log
	digests atomic.Int32
}

func (c *digestCounter) Propose([]byte) error {
	c.digests.Add(1)
	return nil
}

// Comparisons begin faster than a member computes digests. It gives up all but the last.
func TestNextComparisonEndsTheEarlierDigest(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		openClient(t, n, sdk.Login{}).must(create("/a", "data"))
		counter, c := new(digestCounter), &comparer{choreBase: n.chores.comparer.choreBase, ctx: t.Context()}
		c.proposer = &proposer{log: counter}
		n.store.Update(func(*fsm.Machine) {
			for index := range uint64(5) {
				c.begin(100 + index)
			}
		})
		c.digesting.Wait()
		if got := counter.digests.Load(); got != 1 {
			t.Errorf("the member has finished %d digests", got)
		}
	})
}

// damage changes the data of /a on one node.
func damage(t *testing.T, n *Node) {
	t.Helper()
	n.sessions.lock.Lock()
	defer n.sessions.lock.Unlock()
	stat, _ := n.sessions.state.Tree.Stat("/a")
	op := sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte("wrong"), Version: sdk.AnyVersion}
	if _, code, _ := n.sessions.state.Tree.Write(tree.Stamp{Zxid: stat.Mzxid, Time: stat.Mtime}, tree.Actor{Identities: []sdk.Identity{sdk.Super}}, &op, nil); code != sdk.OK {
		t.Fatal(code)
	}
}

// Two members that differ have no majority that could tell which of them is right: both continue to serve.
func TestNoMajorityOfDigests(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		awaitLevel(t, c.nodes[0]) // below it the members compare nothing
		openClient(t, c.nodes[0], sdk.Login{}).must(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte("right"), ACL: sdk.OpenACL()})
		c.agree()
		leader, followers := c.leader()
		c.stop(followers[0])
		damage(t, c.nodes[followers[1]])
		c.nodes[leader].chores.comparer.compare()
		for _, i := range []int{leader, followers[1]} {
			n := c.nodes[i]
			await(t, "the node knows both digests", func() bool {
				n.sessions.lock.RLock()
				defer n.sessions.lock.RUnlock()
				return len(n.chores.comparer.digests) == 2
			})
			if err := n.leadership.NotServing(); err != nil {
				t.Errorf("%s does not serve: %v", n.cfg.ID, err)
			}
		}
	})
}

// Two comparisons in one log entry, with a write between them, are one: their digests would differ on healthy nodes.
func TestSecondComparisonInAnEntryIsIgnored(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		compare := txn.Append(nil, &txn.Txn{Kind: txn.Compare})
		open := txn.Append(nil, &txn.Txn{Kind: txn.Open, Timeout: 4000, Password: make([]byte, sdk.PasswordLen)})
		digest := txn.Append(nil, &txn.Txn{Kind: txn.Digest, Index: 99, Origin: "n2"})
		if err := (machine{n}).Apply([]replica.Entry{{Index: 99, Records: [][]byte{compare, digest, open, compare}}}); err != nil {
			t.Fatal(err)
		}
		n.sessions.lock.RLock()
		defer n.sessions.lock.RUnlock()
		if _, known := n.chores.comparer.digests["n2"]; !known {
			t.Error("the second comparison has replaced the first")
		}
	})
}
