package core

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
)

// benchMembers opens a cluster on real sockets and disks, and returns its members by role.
func benchMembers(b *testing.B, size int) map[string]*Node {
	var list []cluster.Member
	var listeners []net.Listener
	for i := range size {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		list, listeners = append(list, cluster.Member{ID: fmt.Sprint("n", i), Addr: l.Addr().String()}), append(listeners, l)
	}
	var nodes []*Node
	for i, m := range list {
		n, err := Open(Config{ID: m.ID, Dir: b.TempDir(), Members: list, PeerListener: listeners[i], MaxTimeout: time.Hour, MinFree: 1 << 20})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = n.Close() })
		nodes = append(nodes, n)
	}
	byRole := map[string]*Node{}
	for _, n := range nodes {
		for tick := time.Tick(time.Millisecond); n.Level() < FeatureLevel || n.leadership.NotServing() != nil; <-tick {
		}
		byRole[map[bool]string{true: "leader", false: "follower"}[n.leadership.OwnTerm() != 0]] = n
	}
	return byRole
}

func benchCaller(b *testing.B, n *Node) *sdk.Caller {
	session, err := n.Open(b.Context(), sdk.Login{Timeout: time.Hour})
	if err != nil {
		b.Fatal(err)
	}
	c := sdk.NewCaller(session)
	b.Cleanup(func() { _ = session.Close() })
	return c
}

// BenchmarkWithoutTheLog measures the read index and renewals, with 1 and 32 callers for each processor.
func BenchmarkWithoutTheLog(b *testing.B) {
	for _, size := range []int{1, 3} {
		for role, n := range benchMembers(b, size) {
			c := benchCaller(b, n)
			granted, err := c.Do(b.Context(), sdk.Op{Kind: sdk.OpGrantLease, TTL: time.Hour.Milliseconds()})
			if err != nil {
				b.Fatal(err)
			}
			renew := func() error {
				_, err := c.Do(b.Context(), onLease(sdk.OpRenewLease, granted.Attributes.Lease))
				return err
			}
			for name, call := range map[string]func() error{"sync": func() error { return n.Sync(b.Context()) }, "renew": renew} {
				for _, callers := range []int{1, 32} {
					b.Run(fmt.Sprintf("%s/%s of %d/%d", name, role, size, callers), func(b *testing.B) {
						b.ReportAllocs()
						b.SetParallelism(callers)
						b.RunParallel(func(pb *testing.PB) {
							for pb.Next() {
								if err := call(); err != nil {
									b.Error(err)
								}
							}
						})
					})
				}
			}
		}
	}
}

// BenchmarkLeasesEndAtOnce measures how long after their time 100,000 leases with a node each are gone.
func BenchmarkLeasesEndAtOnce(b *testing.B) {
	const leases, ttl = 100_000, 20 * time.Second
	n := benchMembers(b, 1)["leader"]
	c := benchCaller(b, n)
	for b.Loop() {
		for first := int64(1); first <= leases; first += 500 {
			var ops []sdk.Op
			for id := first; id < first+500; id++ {
				ops = append(ops, sdk.Op{Kind: sdk.OpGrantLease, Lease: id, TTL: ttl.Milliseconds()}, sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint("/", id), Lease: id})
			}
			if _, err := c.CallAll(b.Context(), ops...); err != nil {
				b.Fatal(err)
			}
		}
		n.store.View(func(s *fsm.State) { n.chores.leases.Start(n.leadership.OwnTerm(), s) }) // as after an election
		due := time.Now().Add(ttl)
		for tick := time.Tick(10 * time.Millisecond); store.Get(n.store, func(s *fsm.State) int { return s.Tree.Timed() }) > 0; <-tick {
		}
		b.ReportMetric(time.Since(due).Seconds(), "s-late")
	}
}
