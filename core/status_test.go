package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// For a moment after its death the followers still name the leader. The survey must not.
func TestDeadLeaderDoesNotLead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n := c.nodes[followers[0]]
		id := c.nodes[leader].cfg.ID
		for _, m := range (&Node{log: &lateLog{log: silentMember{n.log, id}}, store: n.store}).MemberStates(within(t)) {
			if m.ID == id && (m.Leads || m.Problem == "") {
				t.Errorf("%+v", m)
			}
		}
	})
}

// silentMember is a log whose survey gets no answer from one member.
type silentMember struct {
	log
	id string
}

func (l silentMember) Survey(ctx context.Context, within time.Duration) []membership.State {
	states := l.log.Survey(ctx, within)
	for i := range states {
		if states[i].ID == l.id {
			states[i] = membership.State{Member: states[i].Member, Err: syscall.ECONNREFUSED}
		}
	}
	return states
}

func TestMemberOnAllInterfacesIsListedWithItsHost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{Serves: "[::]:2281"})
		states := c.nodes[0].MemberStates(within(t))
		if len(states) != len(c.list) {
			t.Fatalf("the members are %v", states)
		}
		for i, m := range states {
			host, _, _ := strings.Cut(c.list[i].Addr, ":")
			if m.Clients != host+":2281" {
				t.Errorf("%s at %s serves clients at %q", m.ID, m.Addr, m.Clients)
			}
		}
	})
}

func TestAddressForClients(t *testing.T) {
	for _, c := range []struct{ clients, peer, want string }{
		{"0.0.0.0:2181", "grove-0.grove-servers:2888", "grove-0.grove-servers:2181"},
		{":2181", "[fd00::1]:2888", "[fd00::1]:2181"},
		{"zk1:2181", "10.0.0.1:2888", "zk1:2181"},
		{"[::]:2181", "127.0.0.1:2888", "[::]:2181"},
		{"[::]:2181", "localhost:2888", "[::]:2181"},
		{"[::]:2181", "", "[::]:2181"},
		{"", "10.0.0.1:2888", ""},
	} {
		if got := addressForClients(c.clients, c.peer); got != c.want {
			t.Errorf("%q with the peer address %q is %q, want %q", c.clients, c.peer, got, c.want)
		}
	}
}

// Who holds and watches what can be listed and counted.
func TestSessionsAreListed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, idle := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/b", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		c.must(sdk.Op{Kind: sdk.OpGetData, Path: "/b", Watch: true})
		c.must(sdk.Op{Kind: sdk.OpGetChildren, Path: "/b", Watch: true})
		c.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})

		list, err := n.Sessions(t.Context())
		if err != nil || len(list) != 2 {
			t.Fatalf("%v, %v", list, err)
		}
		busy, other := list[0], list[1]
		if busy.ID != c.Info().ID || !busy.Here || fmt.Sprint(busy.Ephemerals) != "[/a /b]" ||
			fmt.Sprint(busy.Watches) != fmt.Sprint([]sdk.Watched{{Path: "/b", Type: sdk.WatchData}, {Path: "/b", Type: sdk.WatchChildren}, {Path: "/", Type: sdk.WatchRecursive}}) {
			t.Errorf("%+v", busy)
		}
		if other.ID != idle.Info().ID || other.Timeout != idle.Info().Timeout || len(other.Ephemerals)+len(other.Watches) > 0 {
			t.Errorf("%+v", other)
		}
		if s, _ := n.Status(t.Context()); s.Ephemerals != 2 || s.Watches != 3 || s.WatchedPaths != 2 || s.DataSize == 0 {
			t.Errorf("%+v", s)
		}
	})
}

// TestListsLetOthersGoOn: a long list is made in stretches, between which the state is free, and ends with whoever asked.
func TestListsLetOthersGoOn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		watchMuch(n, c.Info().ID, 10*listed)
		c.multi(3*listed, func(i int) sdk.Op {
			return sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/e%d", i), Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}
		})
		ctx := &counting{Context: t.Context(), asked: func() {
			await(t, "the state is let go", n.sessions.lock.TryLock)
			n.sessions.lock.Unlock()
		}}
		list, err := n.Sessions(ctx)
		if err != nil || len(list) != 1 || len(list[0].Watches) != 10*listed || len(list[0].Ephemerals) != 3*listed {
			t.Fatalf("%d sessions, %v", len(list), err)
		}
		if ctx.times < 13 {
			t.Errorf("%d stretches", ctx.times)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := n.Sessions(gone); !errors.Is(err, context.Canceled) {
			t.Errorf("nobody asks any more: %v", err)
		}
	})
}

// counting is a context that is asked between stretches.
type counting struct {
	context.Context
	times int
	asked func()
}

func (c *counting) Err() error {
	c.times++
	c.asked()
	return c.Context.Err()
}

// watchMuch has a session watch so many paths.
func watchMuch(n *Node, session int64, count int) {
	n.sessions.lock.Lock()
	defer n.sessions.lock.Unlock()
	for i := range count {
		n.connections.watch.Add(watch.ID(n.connections.served[session].Watch()), watch.Data, fmt.Sprintf("/app/service-%d/member-%d", i%1000, i))
	}
}

// BenchmarkSessions lists a session with a million watches; wait is how long somebody who needs the state alone had to wait
// for it, in 99 of 100 cases at most.
func BenchmarkSessions(b *testing.B) {
	n, err := Open(Config{ID: "n1", Dir: b.TempDir(), Peer: "127.0.0.1:0"})
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close()
	n.sessions.lock.Lock()
	s := n.opener.serve(new(sdk.Login), sdk.SessionInfo{ID: 1}, n.sessions.state.Sessions.Open(1, nil, 0).Epoch)
	n.sessions.lock.Unlock()
	watchMuch(n, s.Info().ID, 1_000_000)
	b.ReportAllocs()
	stop, waited := make(chan struct{}), make(chan time.Duration)
	go wait(n, stop, waited)
	for b.Loop() {
		if _, err := n.Sessions(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	close(stop)
	b.ReportMetric(float64((<-waited).Microseconds()), "wait-us")
}

// wait takes the state alone now and then, and says how long that took.
func wait(n *Node, stop <-chan struct{}, waited chan<- time.Duration) {
	var all []time.Duration
	tick := time.NewTicker(100 * time.Microsecond)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			slices.Sort(all)
			waited <- all[len(all)*99/100]
			return
		case <-tick.C:
			began := time.Now()
			n.sessions.lock.Lock()
			all = append(all, time.Since(began))
			n.sessions.lock.Unlock()
		}
	}
}

func TestActivityTellsOneWriterFromSeveralClients(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		first, second := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		write := sdk.Op{Kind: sdk.OpSetData, Path: "/", Version: sdk.AnyVersion}
		twenty := func(do func()) (serial, other int64) {
			before := n.Activity()
			for range 20 {
				do()
			}
			after := n.Activity()
			return after.Serial - before.Serial, after.Other - before.Other
		}
		if serial, other := twenty(func() { first.must(write) }); serial <= other { // a new node writes a few records itself
			t.Errorf("one writer: %d serial, %d other", serial, other)
		}
		if serial, other := twenty(func() { second.must(write); first.must(write) }); serial > 2 || other < 38 {
			t.Errorf("two writers: %d serial, %d other", serial, other)
		}
		if serial, other := twenty(func() { first.must(sdk.Op{Kind: sdk.OpGetData, Path: "/"}) }); serial != 0 || other < 20 {
			t.Errorf("a reader: %d serial, %d other", serial, other)
		}
	})
}

func TestActivityTellsOfASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		snapshot, err := machine{n}.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		during := n.Activity().Snapshot
		if snapshot.Release(); !during || n.Activity().Snapshot {
			t.Errorf("Snapshot is %v during a snapshot, and %v after it", during, n.Activity().Snapshot)
		}
	})
}

// TestSlowWritesAreLogged: a line has the path, the client and the parts of the time. Many have one line a second.
func TestSlowWritesAreLogged(t *testing.T) {
	out := &logLines{"slow write", make(chan string, 1000)}
	n := openNode(t, Config{ID: "n1", PeerListener: simtest.Listen(t), SlowWrite: time.Nanosecond, Logger: slog.New(slog.NewTextHandler(out, nil))})
	began := time.Now()
	c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "192.0.2.7"}}})
	const writes = 100
	for range writes {
		c.must(sdk.Op{Kind: sdk.OpSync, Path: "/slow"})
	}
	most := int(time.Since(began)/slowEvery) + 1
	want := regexp.MustCompile(`room=core path=/slow request=sync took=\S+ queue=\S+ log_write=\S+ replication=\S+ apply=\S+ reply=\S+ client=192.0.2.7\n`)
	if line := <-out.lines; !want.MatchString(line) {
		t.Errorf("logged %s", line)
	}
	if len(out.lines) >= most {
		t.Errorf("%d more lines", len(out.lines))
	}
	var slow slowRequests
	slow.writes.last = time.Now().Add(time.Hour) // no line is due
	slow.logSlow(&session.Slow{Kind: sdk.OpSync})
	if slow.writes.silent != 1 {
		t.Error("a write without a line is not counted")
	}
}

// TestSlowReadsAreLogged: a slow read has a line even right after that of a slow write.
func TestSlowReadsAreLogged(t *testing.T) {
	out := &logLines{"slow read", make(chan string, 10)}
	n := openNode(t, Config{ID: "n1", PeerListener: simtest.Listen(t), SlowWrite: time.Nanosecond, Logger: slog.New(slog.NewTextHandler(out, nil))})
	c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "192.0.2.7"}}})
	c.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
	c.must(sdk.Op{Kind: sdk.OpGetChildren, Path: "/zookeeper"})
	if len(out.lines) != 1 {
		t.Fatalf("%d lines", len(out.lines))
	}
	want := regexp.MustCompile(`path=/zookeeper request=getChildren took=\S+ queue=0s catch_up=\S+ read=\S+ reply=\S+ client=192.0.2.7\n`)
	if line := <-out.lines; !want.MatchString(line) {
		t.Errorf("logged %s", line)
	}
}
