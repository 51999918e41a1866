package core

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/sdk"
)

// leave ends a client's connection, after the frontend has found out up to which zxid it has read.
func (c *client) leave(readUpTo int64) {
	c.Session.(sdk.Confirmer).Confirm(readUpTo)
	_ = c.Close()
}

// watchingApp is a client of a new session that watches /app and everything below it, and the zxid of its last reply.
func watchingApp(t *testing.T, n *Node) (c *client, seen int64) {
	c = openClient(t, n, sdk.Login{})
	c.must(create("/app", ""))
	return c, c.must(sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchRecursive, Path: "/app"}).Zxid
}

// backAt resumes a client's session on a node, and returns what it is told when it sets its watches again.
func (c *client) backAt(n *Node, seen int64) (back *client, told []string) {
	c.t.Helper()
	info := c.Info()
	back = openClient(c.t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:]})
	back.must(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{RelativeZxid: seen, Recursive: []string{"/app"}}})
	return back, back.heard()
}

// TestConfirmedEventsAreNotTold: what the client has read, and no more, is left out when it comes back.
func TestConfirmedEventsAreNotTold(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, seen := watchingApp(t, n)
		writer := openClient(t, n, sdk.Login{})
		first := writer.must(create("/app/a", "")).Zxid
		writer.must(create("/app/b", ""))
		c.ask(sdk.Op{Kind: sdk.OpPing})
		writer.must(create("/app/c", "")) // stays in the outbox
		c.leave(math.MaxInt64)
		c, told := c.backAt(n, seen)
		if want := []string{"NodeCreated /app/c"}; !slices.Equal(told, want) {
			t.Errorf("told of %v, want %v", told, want)
		}
		c.leave(first) // which came before it had set its watches again, and says nothing
		c, told = c.backAt(n, seen)
		if want := []string{"NodeCreated /app/c"}; !slices.Equal(told, want) {
			t.Errorf("told of %v, want %v", told, want)
		}
		_ = c.Close()
	})
}

// TestOtherNodesKnowWhatWasRead: a client that moves through the cluster is told of each change once, also when the node
// that it has left stops.
func TestOtherNodesKnowWhatWasRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		usual := question.Timeout // a member that gets no answer in time tells the changes again
		t.Cleanup(func() { question.Timeout = usual })
		question.Timeout = 10 * time.Second
		cluster := openCluster(t, nil)
		leader, followers := cluster.leader()
		c, seen := watchingApp(t, cluster.nodes[followers[0]])
		writer := openClient(t, cluster.nodes[leader], sdk.Login{})
		for i, step := range []struct {
			path string
			at   int
		}{{"/app/a", leader}, {"/app/b", followers[1]}, {"/app/c", followers[0]}, {"/app/d", leader}} {
			path := step.path
			writer.must(create(path, ""))
			dst := make([]sdk.Message, 1)
			if _, err := c.Next(within(t), dst); err != nil || dst[0].Event == nil {
				t.Fatalf("got %+v, %v", dst[0], err)
			}
			c.leave(math.MaxInt64)
			writer.must(create(path+"/away", ""))
			if i == 3 {
				cluster.stop(followers[0])
			}
			var told []string
			c, told = c.backAt(cluster.nodes[step.at], seen)
			if want := []string{"NodeCreated " + path + "/away"}; !slices.Equal(told, want) {
				t.Errorf("told of %v, want %v", told, want)
			}
		}
	})
}
