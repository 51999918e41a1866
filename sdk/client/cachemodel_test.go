package client_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// outages is a story with a writer, and a reader whose line can be down and whose requests are counted.
type outages struct {
	*testing.T
	server         *clienttest.Server
	reader, writer *client.Client
	down           atomic.Bool
	requests       atomic.Int64
	login          atomic.Pointer[[]client.Credential] // of the reader's next connection
	tamper         atomic.Pointer[func([]byte) []byte] // gets what the reader writes
}

// tampered is a connection of the reader.
type tampered struct {
	net.Conn
	story *outages
}

func (c tampered) Write(b []byte) (int, error) {
	if tamper := c.story.tamper.Load(); tamper != nil {
		b = (*tamper)(b)
	}
	return c.Conn.Write(b)
}

func withOutages(t *testing.T, tell func(*outages)) { withCaches(t, false, tell) }

func withCaches(t *testing.T, strict bool, tell func(*outages)) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		o := &outages{T: t, server: s, writer: open(t, s, "writer")}
		o.login.Store(new([]client.Credential))
		config := s.Config("reader")
		config.StrictCaches = strict
		dial := config.Dial
		config.RenewAuth = func() ([]client.Credential, error) { return *o.login.Load(), nil }
		config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if o.down.Load() {
				return nil, errors.New("the line is down")
			}
			conn, err := dial(ctx, network, address)
			return tampered{conn, o}, err
		}
		s.Intercept("reader", func(kind sdk.OpKind) clienttest.Fault {
			if kind != sdk.OpPing && kind != sdk.OpSync {
				o.requests.Add(1)
			}
			return clienttest.NoFault
		})
		var err error
		o.reader, err = client.Dial(t.Context(), config)
		o.check(err)
		t.Cleanup(func() { _ = o.reader.Close() }) // the line may be down
		tell(o)
	})
}

func (o *outages) check(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o *outages) write(ops ...sdk.Op) {
	o.Helper()
	_, err := o.writer.Multi(o.Context(), ops...)
	o.check(err)
}

func putOp(path, data string) sdk.Op { return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data)} }
func dropOp(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
}

// away calls f while the reader has no connection, and waits until it is back.
func (o *outages) away(f func()) {
	o.Helper()
	o.down.Store(true)
	o.server.Break("reader")
	wait(time.Millisecond)
	f()
	o.down.Store(false)
	o.check(o.reader.Sync(o.Context(), "/"))
}

func (o *outages) cache(root string) *client.Cache {
	k := cached(o.T, o.reader, root)
	o.check(k.Sync(o.Context()))
	return k
}

func contents(nodes []client.Node) map[string]string {
	all := map[string]string{}
	for _, n := range nodes {
		all[n.Path] = string(n.Data)
	}
	return all
}

// randomMultis returns multis, and the subtree after each. The data of its root is the number of the multi. Each multi also
// replaces a node with one of a new name, so a reader that lags cannot know what to read.
func randomMultis(random *rand.Rand, count int) (multis [][]sdk.Op, states []map[string]string) {
	state := map[string]string{}
	for i := range count {
		number := strconv.Itoa(i)
		ops := []sdk.Op{putOp("/a", number), putOp("/a/turn-"+number, number)}
		state["/a"], state["/a/turn-"+number] = number, number
		if last := fmt.Sprint("/a/turn-", i-1); i > 0 {
			ops = append(ops, dropOp(last))
			delete(state, last)
		}
		for range random.IntN(6) {
			path := fmt.Sprint("/a/", random.IntN(12))
			if state[path] != "" && random.IntN(2) == 0 {
				ops = append(ops, dropOp(path+"/child"), dropOp(path))
				delete(state, path+"/child")
				delete(state, path)
			} else {
				ops = append(ops, putOp(path, number), putOp(path+"/child", number))
				state[path], state[path+"/child"] = number, number
			}
		}
		multis, states = append(multis, ops), append(states, maps.Clone(state))
	}
	return multis, states
}

// followModel compares the cache, and a copy that is made of its changes, with the model until they have its last state. It
// returns how many states it has seen.
func followModel(t *testing.T, k *client.Cache, states []map[string]string) (seen int) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	nodes, changes := k.SnapshotAndChanges()
	for copied := contents(nodes); !maps.Equal(copied, states[len(states)-1]); seen++ {
		batch, err := changes.NextBatch(ctx)
		if err != nil {
			t.Error(err)
			return seen
		}
		for _, c := range batch {
			delete(copied, c.Path())
			if c.After != nil {
				copied[c.Path()] = string(c.After.Data)
			}
		}
		for _, got := range []map[string]string{copied, contents(k.Snapshot())} {
			number, _ := strconv.Atoi(got["/a"])
			if !maps.Equal(got, states[number]) {
				t.Errorf("the cache shows %v\nthe model has   %v", got, states[number])
				return seen
			}
		}
	}
	return seen
}

// Three multis pass while a request of the cache is on its way, and its connection breaks at random.
func TestCacheShowsWholeMultisAndKeepsUp(t *testing.T) {
	for seed := range uint64(3) {
		withOutages(t, func(o *outages) {
			random := rand.New(rand.NewPCG(seed, 1))
			multis, states := randomMultis(random, 300)
			o.tamper.Store(new(func(b []byte) []byte { wait(3 * time.Millisecond); return b }))
			k := cached(o.T, o.reader, "/a")
			var follower sync.WaitGroup
			defer follower.Wait()
			follower.Go(func() {
				seen := followModel(o.T, k, states)
				if seen < 10 {
					o.Errorf("seed %d: the cache has shown only %d states", seed, seen)
				}
			})
			for _, ops := range multis {
				o.write(ops...)
				wait(time.Millisecond)
				if random.IntN(50) == 0 {
					o.server.Break("reader")
				}
			}
		})
	}
}

func TestReconnectOfACacheCostsWhatHasChanged(t *testing.T) {
	withOutages(t, func(o *outages) {
		var ops []sdk.Op
		for i := range 5000 {
			ops = append(ops, putOp(fmt.Sprint("/a/", i), "old"))
		}
		o.write(ops...)
		k := o.cache("/a")
		want := contents(k.Snapshot())
		expect := func(what string, requests int64) {
			o.Helper()
			o.check(k.Sync(o.Context()))
			got := o.requests.Swap(0)
			if same := maps.Equal(contents(k.Snapshot()), want); got != requests || !same {
				o.Errorf("%s: %d requests, want %d; the nodes are right: %v", what, got, requests, same)
			}
		}
		expect("the first copy", 5004)
		o.away(func() {})
		expect("no change", 1)
		o.away(func() { o.write(putOp("/a/1", "new"), dropOp("/a/2"), putOp("/a/x", "new"), putOp("/b", "")) })
		want["/a/1"], want["/a/x"] = "new", "new"
		delete(want, "/a/2")
		expect("three changes", 4)
		if !slices.Contains(k.Children("/a"), "x") {
			o.Error("the new node is no child")
		}
	})
}

// A writer sets nodes in turn, several times in each round trip of the cache. The cache must show the writes in their order.
func TestCacheShowsSingleWritesInOrderAndKeepsUp(t *testing.T) {
	const nodes, writes = 7, 150
	for name, load := range map[string]struct {
		bytes int
		acl   bool
	}{
		"too large for the server's list of changed nodes": {bytes: 900_000},
		"each with a new ACL":                              {bytes: 8, acl: true},
	} {
		withOutages(t, func(o *outages) {
			write := func(number int) {
				path, data := fmt.Sprint("/a/", number%nodes), make([]byte, load.bytes)
				binary.BigEndian.PutUint32(data, uint32(number))
				o.write(sdk.Op{Kind: sdk.OpPut, Path: path, Data: data})
				if load.acl {
					_, err := o.writer.SetACL(o.Context(), path, sdk.OpenACL(), sdk.AnyVersion)
					o.check(err)
				}
			}
			for number := range nodes {
				write(number)
			}
			k := o.cache("/a")
			o.tamper.Store(new(func(b []byte) []byte { wait(5500 * time.Microsecond); return b }))
			seen := map[uint32]bool{}
			for number := nodes; number < writes; number++ {
				write(number)
				wait(time.Millisecond)
				var shown []uint32
				for _, node := range k.Snapshot()[1:] {
					shown = append(shown, binary.BigEndian.Uint32(node.Data))
				}
				if len(shown) != nodes || slices.Max(shown)-slices.Min(shown) != nodes-1 {
					o.Fatalf("%s: the cache shows the writes %v", name, shown)
				}
				seen[slices.Max(shown)] = true
			}
			if len(seen) < 3 {
				o.Errorf("%s: the cache has shown only %d states", name, len(seen))
			}
		})
	}
}

// The server's list of changed nodes has no hidden nodes, and an EventLost names a whole subtree. Neither may stall a cache.
func TestCacheKeepsUpWithSteadyChangesOfACLs(t *testing.T) {
	open, hidden := sdk.OpenACL(), []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.OpenACL()[0].Identity}}
	create := func(path string, acl []sdk.ACL) sdk.Op { return sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: acl} }
	setACL := func(path string, acl []sdk.ACL) sdk.Op {
		return sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}
	}
	for name, load := range map[string]func(path string) []sdk.Op{
		"a new node is hidden":   func(p string) []sdk.Op { return []sdk.Op{create(p, open), setACL(p, hidden)} },
		"a new node is revealed": func(p string) []sdk.Op { return []sdk.Op{create(p, hidden), setACL(p, open)} },
		"a parent gets an ACL":   func(p string) []sdk.Op { return []sdk.Op{create(p, open), create(p+"/x", open), setACL(p, open)} },
		"a node lives shortly":   func(p string) []sdk.Op { return []sdk.Op{create(p, open), setACL(p, open), dropOp(p)} },
		"below a hidden parent":  func(p string) []sdk.Op { return []sdk.Op{create(p, hidden), create(p+"/x", open), dropOp(p + "/x")} },
		"a hidden parent's child": func(p string) []sdk.Op {
			return []sdk.Op{create(p, hidden), create(p+"/x", open), setACL(p+"/x", hidden), setACL(p, open)}
		},
		"an older child is hidden": func(p string) []sdk.Op { // the cache may wait for the end of each burst
			ops := []sdk.Op{create(p, hidden), create(p+"/x", open)}
			if number, _ := strconv.Atoi(p[len("/a/"):]); number%80 >= 60 {
				ops = append(ops, setACL(fmt.Sprint("/a/", number-60, "/x"), hidden))
			}
			return ops
		},
	} {
		story := func(o *outages) {
			o.write(putOp("/a", ""))
			k := o.cache("/a")
			o.tamper.Store(new(func(b []byte) []byte { wait(5500 * time.Microsecond); return b }))
			readable := map[string]string{"/a": ""}
			had, seen := map[string]bool{fmt.Sprint(readable): true}, map[string]bool{}
			for number := range 250 {
				for _, op := range append(load(fmt.Sprint("/a/", number)), sdk.Op{Kind: sdk.OpPut, Path: "/a", Data: fmt.Append(nil, number)}) {
					_, err := o.writer.Do(o.Context(), op)
					o.check(err)
					readable[op.Path] = string(op.Data)
					if op.Kind == sdk.OpDelete || slices.Equal(op.ACL, hidden) {
						delete(readable, op.Path)
					}
					had[fmt.Sprint(readable)] = true
					wait(time.Millisecond)
					shown := fmt.Sprint(contents(k.Snapshot()))
					if seen[shown] = true; !had[shown] {
						o.Fatalf("the nodes have never had the state %s", shown)
					}
				}
			}
			if len(seen) < 4 {
				o.Errorf("the cache has shown only %d states", len(seen))
			}
			o.check(k.Sync(o.Context()))
			if got := contents(k.Snapshot()); !maps.Equal(got, readable) {
				o.Errorf("the cache ends with %v", got)
			}
		}
		t.Run(name, func(t *testing.T) { withCaches(t, true, story) })
	}
}

// Each new ACL of the root makes a cache read the whole subtree again, so no read ends with a whole state.
func TestOnlyAStrictCacheWaitsForWritersThatOutrunIt(t *testing.T) {
	for _, strict := range []bool{false, true} {
		withCaches(t, strict, func(o *outages) {
			o.write(putOp("/a", ""), putOp("/a/b", ""), putOp("/a/b/c", ""))
			o.tamper.Store(new(func(b []byte) []byte { wait(5500 * time.Microsecond); return b }))
			k, err := o.reader.Cache("/a")
			o.check(err)
			defer k.Close()
			seen := map[string]bool{}
			for number := range 1000 {
				o.write(putOp("/a/b/c", fmt.Sprint(number)))
				_, err = o.writer.SetACL(o.Context(), "/a", sdk.OpenACL(), sdk.AnyVersion)
				o.check(err)
				wait(time.Millisecond)
				if node, ok := k.Get("/a/b/c"); ok {
					seen[string(node.Data)] = true
				}
			}
			if strict && len(seen) > 0 || !strict && len(seen) < 2 {
				o.Errorf("with StrictCaches %v, the cache has shown %d states during the writes", strict, len(seen))
			}
			o.check(k.Sync(o.Context()))
			if node, _ := k.Get("/a/b/c"); string(node.Data) != "999" {
				o.Errorf("with StrictCaches %v, the cache ends with %q", strict, node.Data)
			}
		})
	}
}
