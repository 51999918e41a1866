package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// admitted opens a session for a client of a frontend. The channel gets the reason if the gate gives the client up.
func admitted(t *testing.T, n *Node, frontend, address string) (*client, <-chan error) {
	givenUp := make(chan error, 1)
	at := n.Admit(frontend, address, func(why error) { givenUp <- why })
	t.Cleanup(at.Close)
	return openClient(t, n, sdk.Login{Client: at}), givenUp
}

func checkLimited(t *testing.T, n *Node, frontend, reason string, want int64) {
	t.Helper()
	if got := n.GateStats().Frontends[frontend].Limited; got[reason] != want {
		t.Errorf("%s: %v, want %d for %s", frontend, got, want, reason)
	}
}

// letPass lets virtual time pass.
func letPass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Data, paths and names in ACLs count toward one limit, also when a multi spreads them. One frontend has its own limit.
func TestGateRefusesLargeWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxData: 1000, MaxDataOf: map[string]int{"roomy": 5000}})
		c, _ := admitted(t, n, "plain", "")
		long := strings.Repeat("x", 1000)
		c.must(create("/a", ""))
		c.must(set("/a", long[2:]))
		for _, op := range []sdk.Op{
			set("/a", long[1:]), create("/"+long, ""),
			{Kind: sdk.OpSetACL, Path: "/a", ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: long}}}},
			{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/a", long[:600]), set("/a", long[:600])}},
		} {
			m := c.ask(op)
			if m.Code != sdk.CodeBadArguments || m.Result.Refusal == nil || !strings.HasPrefix(m.Result.Refusal.Reason, sdk.ReasonTooLarge) {
				t.Errorf("%v: %v, %v", op.Kind, m.Code, m.Result.Refusal)
			}
		}
		checkLimited(t, n, "plain", "too_large", 4)
		roomy, _ := admitted(t, n, "roomy", "")
		roomy.must(set("/a", long+long))
		c.must(get("/a"))
		if stats := n.GateStats().Frontends["plain"]; stats.Writes.Count != 6 || stats.Reads.Count != 1 {
			t.Errorf("%d writes and %d reads are counted", stats.Writes.Count, stats.Reads.Count)
		}
	})
}

func TestGateRefusesLongIdentities(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n, long := openNode(t, Config{ID: "n1"}), strings.Repeat("x", sdk.MaxIdentity)
		if _, err := n.Open(t.Context(), sdk.Login{Identities: []sdk.Identity{{Scheme: "x509", ID: long}}}); !errors.Is(err, sdk.CodeAuthFailed) {
			t.Errorf("opened with %v", err)
		}
		c := openClient(t, n, sdk.Login{})
		c.must(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte(long[:1000] + ":" + long)})
		for _, op := range []sdk.Op{
			{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte(long + ":password")},
			{Kind: sdk.OpSASL, Who: sdk.Identity{Scheme: "sasl", ID: long}},
		} {
			if m := c.ask(op); m.Code != sdk.CodeAuthFailed {
				t.Errorf("%v: %v", op.Kind, m.Code)
			}
		}
		for i, want := range []sdk.Code{sdk.OK, sdk.OK, sdk.OK, sdk.CodeAuthFailed} {
			if m := c.ask(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: fmt.Append(nil, i, long[:4000], ":password")}); m.Code != want {
				t.Errorf("long name %d: %v", i, m.Code)
			}
		}
	})
}

// A session writes a second's worth at once, and then at its rate. Its deletes and another session do not wait.
func TestGateLimitsTheRateOfASession(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxWriteRate: 10})
		fast, _ := admitted(t, n, "fast", "")
		other, _ := admitted(t, n, "other", "")
		start := time.Now()
		for i := range 30 {
			fast.must(create(fmt.Sprint("/", i), ""))
		}
		for i := range 30 {
			fast.must(sdk.Op{Kind: sdk.OpDelete, Path: fmt.Sprint("/", i), Version: sdk.AnyVersion})
		}
		other.must(create("/other", ""))
		if took := time.Since(start).Round(100 * time.Millisecond); took != 2*time.Second {
			t.Errorf("the writes took %v", took)
		}
		checkLimited(t, n, "fast", "too_fast", 20)
		checkLimited(t, n, "other", "too_fast", 0)
	})
}

// Three clients of one address fill the memory with watches. A client of another address sets the last watch, and stays.
func TestWatchesCostOnlyTheirOwnClient(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", ClientMemory: 16 << 20})
		watch := func(c *client, mebibytes int) (err error) {
			for i := 0; i < mebibytes && err == nil; i++ {
				_, err = c.try(sdk.Op{Kind: sdk.OpExists, Path: fmt.Sprint("/", i, strings.Repeat("x", 1<<20-1000)), Watch: true})
			}
			synctest.Wait()
			return err
		}
		greedy, _ := admitted(t, n, "greedy", "a")
		if err := watch(greedy, 9); !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("beyond one client's limit: %v", err)
		}
		greedy.Close()
		var reasons []<-chan error
		for _, size := range []int{3, 4, 3} {
			c, givenUp := admitted(t, n, "many", "a")
			if reasons = append(reasons, givenUp); watch(c, size) != nil {
				t.Fatal("there is no room for the watches")
			}
		}
		last, _ := admitted(t, n, "last", "b")
		if err := watch(last, 5); err != nil || len(reasons[0])+len(reasons[2]) > 0 || len(reasons[1]) == 0 {
			t.Errorf("the last client: %v; disconnected: %d, %d, %d", err, len(reasons[0]), len(reasons[1]), len(reasons[2]))
		}
		checkLimited(t, n, "greedy", "memory", 1)
		checkLimited(t, n, "many", "memory", 1)
	})
}

// Watches count until they fire, are removed, or their connection ends. Replies count until they are taken.
func TestMemoryOfASessionIsFreed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, _ := admitted(t, n, "zookeeper", "a")
		check := func(when string, state, replies int64) {
			t.Helper()
			synctest.Wait()
			if m := n.GateStats().Memory; m[sdk.ForState]>>20 != state || m[sdk.ForReply]>>20 != replies || m[sdk.ForWork] != 0 {
				t.Errorf("%s: %v, want %d MiB of state and %d of replies", when, m, state, replies)
			}
		}
		long := strings.Repeat("x", 1<<20)
		for _, name := range []string{"/a", "/b", "/c"} {
			c.ask(sdk.Op{Kind: sdk.OpExists, Path: name + long, Watch: true})
		}
		check("at first", 3, 0)
		openClient(t, n, sdk.Login{}).must(create("/a"+long, ""))
		check("after an event", 2, 1)
		c.must(sdk.Op{Kind: sdk.OpRemoveWatches, Path: "/b" + long, Type: sdk.WatchAny})
		check("after a removal", 1, 0)
		if op := create("/d"+long, ""); c.Submit(t.Context(), 1, &op) != nil {
			t.Fatal("the session has ended")
		}
		letPass(time.Second)
		check("with a reply", 1, 1)
		c.Close()
		check("at the end", 0, 0)
	})
}

// Clients ask for more than the memory holds, and read nothing. They are slowed, and then disconnected. Another client of
// the same address notices nothing.
func TestUnreadRepliesCostOnlyTheirOwnClient(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", ClientMemory: 16 << 20})
		good, _ := admitted(t, n, "good", "a")
		good.must(create("/large", strings.Repeat("x", 1<<20)))
		ended := make(chan error, 10)
		for range cap(ended) {
			c, _ := admitted(t, n, "deaf", "a")
			go func() {
				op := get("/large")
				for {
					if err := c.Submit(t.Context(), 1, &op); err != nil {
						ended <- err
						return
					}
				}
			}()
			synctest.Wait()
		}
		if held := n.GateStats().Memory[sdk.ForReply] >> 20; held > 16+10 {
			t.Errorf("the replies take %d MiB", held)
		}
		for range 20 {
			start := time.Now()
			if good.must(get("/large")); time.Since(start) > time.Millisecond {
				t.Errorf("a read has taken %v", time.Since(start))
			}
			letPass(100 * time.Millisecond)
		}
		if len(ended) == 0 || !errors.Is(<-ended, sdk.ErrOverwhelmed) {
			t.Error("no client is disconnected for its replies")
		}
		checkLimited(t, n, "deaf", "unread", int64(len(ended)+1))
	})
}

// pipelineWrites writes until ctx ends. It returns a function that tells how many writes were in flight at most.
func pipelineWrites(ctx context.Context, c *client) (most func() int64) {
	var inFlight, peak atomic.Int64
	go func() {
		for op := set("/flood", "x"); c.Submit(ctx, 1, &op) == nil; {
			if now := inFlight.Add(1); now > peak.Load() {
				peak.Store(now)
			}
		}
	}()
	go func() {
		for replies := make([]sdk.Message, 1024); ctx.Err() == nil; {
			n, _ := c.Next(ctx, replies)
			inFlight.Add(-int64(n))
		}
	}()
	return func() int64 { return peak.Swap(0) }
}

// A client pipelines writes at full speed. While another one writes, also at another member, the pipeline is short.
func TestPipelineYieldsToSingleWrites(t *testing.T) {
	for name, member := range map[string]int{"the same member": 0, "another member": 1} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				listeners, list := members(t, "n1", "n2")
				var nodes []*Node
				var disks []*disktest.Disk
				for i, m := range list {
					disks = append(disks, disktest.New())
					nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Dir: t.TempDir(), Disk: disks[i], Members: list, PeerListener: listeners[i]}))
				}
				awaitNewCluster(t, nodes)
				bulk, _ := admitted(t, nodes[0], "bulk", "a")
				single, _ := admitted(t, nodes[member], "single", "b")
				bulk.must(create("/flood", ""))
				single.must(get("/"))
				pipeline := func(beside ...sdk.Op) int64 { // on a disk that is slow enough to keep the number of writes small
					ctx, stop := context.WithTimeout(t.Context(), 10*time.Millisecond)
					defer stop()
					most := pipelineWrites(ctx, bulk)
					letPass(3 * time.Millisecond)
					for _, op := range beside {
						single.must(op)
					}
					letPass(50 * time.Millisecond)
					bulk.drain()
					return most()
				}
				for _, disk := range disks {
					disk.Slow(time.Millisecond)
				}
				letPass(5 * time.Second)
				if most := pipeline(); most < 1000 {
					t.Errorf("alone, %d writes are in flight", most)
				}
				single.must(set("/flood", "y"))
				if most := pipeline(); most < 1000 {
					t.Errorf("after a write that met no pipeline, %d writes are in flight", most)
				}
				pipeline(slices.Repeat([]sdk.Op{set("/flood", "y")}, 3)...) // one alone may slip between two entries of the pipeline
				if most := pipeline(); most > 500 {
					t.Errorf("beside single writes, %d writes are in flight", most)
				}
				letPass(5 * time.Second)
				if most := pipeline(); most < 1000 {
					t.Errorf("alone again, %d writes are in flight", most)
				}
				checkLimited(t, nodes[member], "single", "too_fast", 0)
			})
		})
	}
}

// drain takes the replies that are ready.
func (c *client) drain() {
	for replies := make([]sdk.Message, 1024); c.Session.(sdk.Poller).Poll(replies) > 0; {
	}
}

// TestLimitsOfASession: who has as much unanswered as it may has to wait with more, and who watches more than it may is
// let go; another session goes on.
func TestLimitsOfASession(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxUnanswered: 2, MaxWatches: 3})
		greedy, other := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		now, cancel := context.WithCancel(t.Context())
		cancel()
		watched := func(path string) *sdk.Op { return &sdk.Op{Kind: sdk.OpExists, Path: path, Watch: true} }
		for i, want := range []error{nil, nil, context.Canceled} {
			if err := greedy.Submit(now, uint64(i), watched("/a")); !errors.Is(err, want) {
				t.Errorf("request %d: %v, want %v", i+1, err, want)
			}
		}
		if got, err := greedy.Next(t.Context(), make([]sdk.Message, 9)); got != 2 || err != nil {
			t.Fatalf("%d answers, %v", got, err)
		}
		for _, path := range []string{"/b", "/b", "/c", "/c"} { // a watch that it has already does not count, also at the limit
			greedy.ask(*watched(path))
		}
		if m, err := greedy.try(*watched("/d")); !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("the session goes on: %v, %v", m, err)
		}
		other.must(create("/a", ""))
		back := openClient(t, n, sdk.Login{})
		if m, err := back.try(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{
			Exist: []string{"/b", "/c"}, Persistent: []string{"/b"}, Recursive: []string{"/c"},
		}}); !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("too many watches that are set again do not end the session: %v, %v", m, err)
		}
	})
}

func TestLimitsThatAreNone(t *testing.T) {
	for _, cfg := range []Config{{MaxUnanswered: -1}, {MaxUnanswered: session.MaxWindow + 1}, {MaxWatches: -1}} {
		cfg.ID, cfg.Dir = "n1", t.TempDir()
		if node, err := Open(cfg); err == nil {
			t.Errorf("%+v is taken", cfg)
			_ = node.Close()
		}
	}
}

// A connection with many watches leaves none behind, while writes fire them.
func TestManyWatchesOfAClosedConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, seen := watchingApp(t, n)
		var path string
		for i := range 20 * dropAtOnce {
			path = fmt.Sprint("/app/", i)
			c.must(sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchPersistent, Path: path})
		}
		writer, left := openClient(t, n, sdk.Login{}), make(chan struct{})
		go func() {
			defer close(left)
			c.leave(seen)
		}()
		writer.must(create(path, ""))
		<-left
		c.backAt(n, seen)
		n.sessions.lock.Lock()
		defer n.sessions.lock.Unlock()
		if got := n.connections.watch.Len(); got != 1 {
			t.Errorf("%d watches, want the one that was set again", got)
		}
	})
}

// The limit of requests is 64 MiB, but the server has little memory.
func TestGateRefusesWhatTheClusterCannotTake(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxData: 64 << 20, ClientMemory: 1 << 30, Memory: func(int64) MemoryBudget {
			return MemoryBudget{Limit: 256 << 20, Capacity: 90 << 20, Steady: 90 << 20}
		}})
		awaitLevel(t, n)
		c, _ := admitted(t, n, "plain", "")
		long := strings.Repeat("x", 17<<20)
		refuses := func(op sdk.Op, why string) {
			t.Helper()
			if m := c.ask(op); m.Code != sdk.CodeBadArguments || m.Result.Refusal == nil || !strings.Contains(m.Result.Refusal.Reason, why) {
				t.Errorf("%v, %.200v, want %q", m.Code, m.Result.Refusal, why)
			}
		}
		refuses(create("/a", long[100:]), "it needs members with 272 MiB of memory, and one has 256 MiB")
		refuses(create("/"+long[:8<<20], ""), "its paths and ACLs have more than 8 MiB")
		if r := c.ask(multiOf(create("/a", long[100:]), create("/b", ""))).Result.Multi; len(r) != 2 || r[0].Code != sdk.CodeBadArguments {
			t.Errorf("a multi does not fail at its first operation: %+v", r)
		}
		c.must(create("/a", long[:10<<20]))
	})
}

func TestLargeRequestsLengthenTheElectionTimeout(t *testing.T) {
	for maxData, want := range map[int]time.Duration{0: 0, 10 << 20: 0, 32 << 20: time.Second, 64 << 20: 2 * time.Second, 1 << 30: 2 * time.Second} {
		if got := allowedSilence(maxData); got != want {
			t.Errorf("%d bytes: %v, want %v", maxData, got, want)
		}
	}
}

// roomFor returns a Config.Memory with a fixed capacity.
func roomFor(capacity int64) func(int64) MemoryBudget {
	return func(int64) MemoryBudget {
		return MemoryBudget{Limit: 4 * capacity, Capacity: capacity, Steady: capacity}
	}
}

var tenthOfMiB = strings.Repeat("x", 1<<20/10)

// fill creates nodes of a tenth of a MiB until one is refused, and returns how many it has created.
func (c *client) fill() int {
	c.t.Helper()
	for i := range 100 {
		switch m := c.ask(create(fmt.Sprint("/n", i), tenthOfMiB)); m.Code {
		case sdk.OK:
		case sdk.CodeSystemError:
			return i
		default:
			c.t.Fatal(m.Code)
		}
	}
	c.t.Fatal("10 MiB were accepted")
	return 0
}

func remove(path string) sdk.Op { return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: -1} }

func statusOf(t *testing.T, n *Node) sdk.Status {
	t.Helper()
	s, err := n.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The data fills the capacity. The node takes only deletes, also after a restart, and takes writes again right after them.
func TestLittleMemoryLeavesDeletes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var audited atomic.Value
		cfg := Config{ID: "n1", Dir: t.TempDir(), Memory: roomFor(1 << 20), Audit: func(a *Audited) { audited.Store(a.Reason) }}
		n := openNode(t, cfg)
		if created := openClient(t, n, sdk.Login{}).fill(); created != 10 {
			t.Errorf("%d nodes were created", created)
		}
		const reason = "little memory: the data takes 1 MiB, and n1 has room for 1 MiB within its limit of 4 MiB: " + sdk.OnlyDeletes
		if s := statusOf(t, n); !s.Serving || s.Shortage() != reason || audited.Load() != reason || !n.MemoryUse().Full {
			t.Errorf("serving %v, warnings %q, audit %q, %+v", s.Serving, s.Warnings, audited.Load(), n.MemoryUse())
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = openNode(t, cfg)
		c := openClient(t, n, sdk.Login{})
		for _, op := range []sdk.Op{
			create("/b", ""),
			{Kind: sdk.OpSetData, Path: "/n0", Version: -1},
			{Kind: sdk.OpMulti, Ops: []sdk.Op{remove("/n0"), create("/b", "")}},
		} {
			if m := c.ask(op); m.Code != sdk.CodeSystemError {
				t.Errorf("%v: %v", op.Kind, m.Code)
			}
		}
		c.must(remove("/n0"))
		c.must(create("/b", ""))
		if s := statusOf(t, n); s.Shortage() != "" || len(s.Warnings) != 1 {
			t.Errorf("at 90 %% the warnings are %q", s.Warnings)
		}
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{remove("/n1"), remove("/n2")}})
		await(t, "the warning ends at 70 %", func() bool { return len(statusOf(t, n).Warnings) == 0 }) // it may follow the reply
	})
}

// A client has its reply before the rest of the batch is applied. The gate is closed by then.
func TestGateClosesBeforeTheReply(t *testing.T) {
	g := wired(t, Config{Memory: roomFor(1 << 20)}, nil).memory
	data := tree.New()
	for i := range 10 {
		if g.refusal() != "" {
			t.Fatalf("the gate is closed after %d nodes", i)
		}
		op := create(fmt.Sprint("/n", i), tenthOfMiB)
		data.Write(tree.Stamp{Zxid: int64(i + 1)}, tree.Actor{}, &op, nil)
		g.beforeReply(data)
	}
	if g.refusal() == "" {
		t.Error("the gate is open, and the data takes all the room")
	}
}

// Data that was overwritten does not count, although the change log has it.
func TestOverwritesNeedNoMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClient(t, openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)}), sdk.Login{})
		c.must(create("/a", ""))
		for range 50 {
			c.must(sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte(tenthOfMiB), Version: -1})
		}
	})
}

// Many clients write at the same moment. The data exceeds the capacity only by the window.
func TestBulkLoadStopsAtTheCapacity(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const capacity = 2 << 20
		n := openNode(t, Config{ID: "n1", Memory: roomFor(capacity)})
		var clients []*client
		for range 60 {
			clients = append(clients, openClient(t, n, sdk.Login{}))
		}
		var writing sync.WaitGroup
		for i, c := range clients {
			writing.Go(func() {
				if m, err := c.try(create(fmt.Sprint("/n", i), tenthOfMiB)); err != nil || m.Code != sdk.OK && m.Code != sdk.CodeSystemError {
					t.Error(m.Code, err)
				}
			})
		}
		writing.Wait()
		if use := n.MemoryUse(); !use.Full || use.Data > capacity+capacity/2 {
			t.Errorf("%+v", use)
		}
	})
}

// A cluster without memory for the data of an ensemble stops copying it, and says so.
func TestMigrationNeedsMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Ensemble: newFakeEnsemble(1), Memory: roomFor(1)})
		awaitLevel(t, n)
		if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		await(t, "the status names the reason", func() bool {
			link := step(t, n, MigrationRequest{Do: "status"}).Link
			return link != nil && strings.Contains(link.Problem, "little memory")
		})
	})
}
