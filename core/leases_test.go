package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

func onLease(kind sdk.OpKind, id int64) sdk.Op { return sdk.Op{Kind: kind, Lease: id} }

// timeLeft returns how long a lease lasts, by the clock of the client's member.
func (c *client) timeLeft(n *Node, id int64) time.Duration {
	r := c.must(onLease(sdk.OpGetLease, id)).Result
	return time.Duration(r.Stat.Mtime+r.Attributes.TTL-n.cfg.now().UnixMilli()) * time.Millisecond
}

func TestEveryMemberRenewsWithoutTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		var clients []*client
		for _, n := range c.nodes {
			clients = append(clients, openClient(t, n, sdk.Login{Timeout: 40 * time.Second}))
		}
		id := clients[0].grantLease(5 * time.Second)
		c.agree()
		before := c.nodes[0].Activity()
		for i, renewer := range clients {
			for _, m := range renewer.pipeline(onLease(sdk.OpRenewLease, id), onLease(sdk.OpRenewLease, id+1), onLease(sdk.OpRenewLease, id)) {
				if known := m.Cookie != 1; known && (m.Code != sdk.OK || m.Result.Attributes.TTL != 5000) || !known && m.Code != sdk.CodeNoLease {
					t.Errorf("renewal %d at member %d: %+v", m.Cookie, i, m)
				}
			}
			time.Sleep(3 * time.Second)
			for j, reader := range clients {
				if left := reader.timeLeft(c.nodes[j], id); left > 2*time.Second || left < 1900*time.Millisecond {
					t.Errorf("3 s after a renewal at member %d, member %d says that %v are left", i, j, left)
				}
			}
		}
		after := c.nodes[0].Activity()
		if records := after.Serial + after.Other - before.Serial - before.Other - int64(len(clients)); records > 0 { // without its reads
			t.Errorf("the log has %d more records", records)
		}
	})
}

// A renewal keeps its place among the writes and reads of its session.
func TestRenewalsKeepTheirOrder(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		for i, n := range c.nodes {
			id, path := int64(7+i), fmt.Sprint("/held", i)
			renew, attach := onLease(sdk.OpRenewLease, id), sdk.Op{Kind: sdk.OpPut, Path: path, Lease: id}
			ops := []sdk.Op{
				renew, {Kind: sdk.OpGrantLease, Lease: id, TTL: 5000}, renew, get(path), renew, attach, renew, get(path),
				onLease(sdk.OpRevokeLease, id), renew, get(path),
			}
			want := map[int]sdk.Code{0: sdk.CodeNoLease, 3: sdk.CodeNoNode, 9: sdk.CodeNoLease, 10: sdk.CodeNoNode}
			for j, m := range openClient(t, n, sdk.Login{}).pipeline(ops...) {
				if m.Cookie != uint64(j) || m.Code != want[j] {
					t.Errorf("member %d, reply %d: %v to request %d", i, j, m.Code, m.Cookie)
				}
			}
		}
	})
}

func TestTimeLeftWithWrongClocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listeners, list := members(t, "n1", "n2", "n3")
		var nodes []*Node
		for i, m := range list {
			now := func() time.Time { return time.Now().Add(time.Duration(i) * time.Hour) }
			nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Members: list, PeerListener: listeners[i], Now: now}))
		}
		awaitNewCluster(t, nodes)
		id := openClient(t, nodes[0], sdk.Login{}).grantLease(time.Minute)
		time.Sleep(10 * time.Second)
		for i, n := range nodes {
			if left := openClient(t, n, sdk.Login{}).timeLeft(n, id); left.Round(time.Second) != 50*time.Second {
				t.Errorf("member %d says that %v are left", i, left)
			}
		}
	})
}

func TestLeasesBeyondTheLimitsOfLevelThree(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		if m := c.ask(sdk.Op{Kind: sdk.OpGrantLease, TTL: sdk.MaxLeaseTTLAtLevel4 + 1}); m.Code != sdk.CodeBadArguments {
			t.Errorf("too long a lease: %v", m.Code)
		}
		ttls := map[int64]int64{}
		for _, ttl := range []int64{1<<40 - 1, 1 << 40, 1<<40 + 1, 1<<40 + 2, sdk.MaxLeaseTTLAtLevel4} { // around the marks of a snapshot
			ttls[c.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: ttl}).Result.Attributes.Lease] = ttl
		}
		restored, err := readSnapshot(bytes.NewReader(capture(t, n)))
		if err != nil {
			t.Fatal(err)
		}
		for id, ttl := range ttls {
			if r, code := tree.UseLease(restored.Tree, nil, id); code != sdk.OK || r.Attributes.TTL != ttl {
				t.Errorf("a lease of %d ms comes back as %+v: %v", ttl, r.Attributes, code)
			}
		}

		id := c.grantLease(time.Hour)
		c.must(sdk.Op{Kind: sdk.OpPut, Path: "/" + strings.Repeat("k", sdk.MaxLeasedPath), Lease: id})
		for i := range sdk.MaxLeaseNodes / 1024 {
			multi := sdk.Op{Kind: sdk.OpMulti}
			for j := range 1024 {
				multi.Ops = append(multi.Ops, sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint("/", i, "-", j), Lease: id})
			}
			c.must(multi)
		}
		if got := len(c.must(onLease(sdk.OpGetLease, id)).Result.Children); got != sdk.MaxLeaseNodes+1 {
			t.Errorf("the lease has %d nodes", got)
		}
	})
}
