package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// readFeed opens a feed, and reads it in the background for a minute. It returns a function that waits for the error, which
// is nil if the feed has lasted.
func (w *teams) readFeed(who []sdk.Identity, want sdk.Following) (result func() error) {
	w.t.Helper()
	feed, err := w.node.FollowAs(w.t.Context(), who, want)
	if err != nil {
		w.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		defer feed.Close()
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
		defer cancel()
		for err == nil {
			_, err = feed.Next(ctx, make([]sdk.Transaction, 4))
		}
		if ctx.Err() != nil {
			err = nil
		}
		ended <- err
	}()
	synctest.Wait()
	return func() error { return <-ended }
}

func rightsAfter(zxid int64, paths ...string) sdk.Following {
	return sdk.Following{From: zxid, RightsAfter: &zxid, Paths: paths}
}

func TestFeedEndsWhenItsReaderMayReadOtherNodes(t *testing.T) {
	grantGuests := func(path string, perms sdk.Perm) access.Request {
		return access.Request{Do: access.ChangeRole, Name: "guests", Grants: grantOn(path, perms)}
	}
	removeRed := access.Request{Do: access.RemoveSpace, Name: "red", Force: true}
	addGreen := access.Request{Do: access.AddSpace, Name: "green", Path: "/apps/green"}
	grantKey := access.Request{
		Do: access.ChangeRole, Keys: "/apps", Name: "apps/readers", Range: &access.Range{Start: "a", Perms: access.Perms(sdk.PermRead)},
	}
	certificate := []sdk.Identity{{Scheme: "x509", ID: "CN=olga"}}
	for name, c := range map[string]struct {
		reader, pattern string // without a reader, the client has only the certificate
		change          access.Request
		idle, late      bool // a gap for a feed that starts before the change, and for a feed that starts after it
	}{
		"role given":          {"ruby", "/apps/**", giveRoles("ruby", "blue.owner"), true, true},
		"role given above":    {"ruby", "/apps/blue/x", giveRoles("ruby", "blue.owner"), true, true},
		"role elsewhere":      {"ruby", "/apps/red/**", giveRoles("ruby", "blue.owner"), false, true},
		"role removed":        {"nora", "/apps/r*/**", access.Request{Do: access.RemoveRole, Name: "guests"}, true, true},
		"administrator":       {"ruby", "/open", giveRoles("ruby", "admin"), true, true},
		"another account":     {"ruby", "/**", giveRoles("nora", "blue.owner"), false, false},
		"read granted":        {"nora", "/**", grantGuests("/apps/blue/x", sdk.PermRead), true, true},
		"write granted":       {"nora", "/**", grantGuests("/apps/blue/x", sdk.PermWrite), false, true},
		"another role":        {"ruby", "/**", grantGuests("/apps/blue/x", sdk.PermRead), false, false},
		"space added":         {"", "/apps/**", addGreen, true, true},
		"space beside":        {"ruby", "/apps/red/**", addGreen, false, false},
		"own space removed":   {"ruby", "/apps/red/**", removeRed, true, true},
		"other space removed": {"bill", "/apps/blue/**", removeRed, false, true},
		"key granted":         {"apps/kim", "/apps/**", grantKey, true, true},
		"key elsewhere":       {"apps/kim", "/open/**", grantKey, false, true},
		"certificate linked":  {"", "/open", access.Request{Do: access.ChangeAccount, Name: "olga", Identities: certificate}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := openTeams(t)
				w.do(access.Request{Do: access.AddRole, Name: "guests", Grants: grantOn("/apps/red/x", sdk.PermRead)})
				w.do(giveRoles("nora", "guests"))
				do := w.do
				if c.change.Keys != "" {
					w.enableKeysOfApps()
					by := sdk.Operator{Identities: append(w.login("ada"), access.KeysFrontend("/apps"))}
					do = func(r access.Request) access.Reply {
						reply, err := w.node.Access(within(t), by, r)
						if err != nil {
							t.Fatal(err)
						}
						return reply
					}
					do(access.Request{Do: access.AddRole, Keys: "/apps", Name: "apps/readers"})
					do(access.Request{Do: access.AddAccount, Keys: "/apps", Name: "apps/kim", Roles: []string{"apps/readers"}})
				}
				who := certificate
				if c.change.Keys != "" {
					who = []sdk.Identity{{Scheme: sdk.SchemeKeys, ID: c.reader}}
				} else if c.reader != "" {
					who = w.login(c.reader)
				}
				want := rightsAfter(w.node.store.Zxid(), c.pattern)
				idle, plain := w.readFeed(who, want), w.readFeed(who, sdk.Following{From: want.From})
				do(c.change)
				expect := func(feed string, err error, wantsGap bool) {
					gap, isGap := errors.AsType[*sdk.CompactedError](err)
					if (err != nil) != wantsGap || wantsGap && (!isGap || !errors.Is(err, sdk.ErrRightsChanged)) {
						t.Fatalf("the %s feed ends with %v; want a gap: %v", feed, err, wantsGap)
					}
					if !isGap {
						return
					}
					if err := w.readFeed(who, rightsAfter(gap.Floor, c.pattern))(); err != nil {
						t.Errorf("after the gap of the %s feed: %v", feed, err)
					}
				}
				expect("idle", idle(), c.idle)
				expect("plain", plain(), false)
				expect("late", w.readFeed(who, want)(), c.late)
			})
		})
	}
}

func TestFeedEndsForARightThatWasMissingDuringItsSnapshot(t *testing.T) {
	for name, forget := range map[string]func(*Node, *fsm.Machine){
		"remembered":     func(*Node, *fsm.Machine) {},
		"state replaced": func(n *Node, _ *fsm.Machine) { n.logins.rightsLog = rightsLog{}; machine{n}.stateReplaced(errRestored) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := openTeams(t)
				who := w.login("ruby")
				snapshot, err := w.node.SnapshotAs(t.Context(), who, "/apps/red")
				if err != nil {
					t.Fatal(err)
				}
				defer snapshot.Close()
				w.do(access.Request{Do: access.ChangeAccount, Name: "ruby", RemoveRoles: []string{"red.owner"}})
				if count, _ := snapshot.Next(t.Context(), make([]sdk.Change, 4)); count > 0 {
					t.Fatal("the snapshot shows a hidden node")
				}
				w.do(giveRoles("ruby", "red.owner"))
				w.node.store.Update(func(m *fsm.Machine) { forget(w.node, m) })
				if err := w.readFeed(who, rightsAfter(snapshot.Zxid()))(); !errors.Is(err, sdk.ErrRightsChanged) {
					t.Errorf("the feed ends with %v", err)
				}
			})
		})
	}
}

func TestRightsLogKnowsWhatItHasDropped(t *testing.T) {
	var log rightsLog
	for zxid := range int64(maxRightsChanges + 5) {
		log.add(zxid+1, accounts.Audience{})
	}
	if log.floor != 5 || len(log.changes) != maxRightsChanges {
		t.Errorf("the log has %d changes after zxid %d", len(log.changes), log.floor)
	}
}

var (
	private = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "digest", ID: "ann:x"}}}
	ann     = sdk.Login{Identities: []sdk.Identity{private[0].Identity}}
)

// marks tells of each change of a node, by its data, whether it is public.
func marks(t *testing.T, n *Node, path string) map[string]bool {
	t.Helper()
	feed, err := n.Follow(t.Context(), sdk.Following{Paths: []string{path}, Kinds: []sdk.ChangeKind{sdk.Created, sdk.Changed}})
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string]bool)
	last := n.store.Zxid()
	for dst := make([]sdk.Transaction, 64); ; {
		count, err := feed.Next(within(t), dst)
		if err != nil {
			t.Fatal(err)
		}
		for _, txn := range dst[:count] {
			for _, c := range txn.Changes {
				found[string(c.Data)] = !c.Private
			}
			if txn.Zxid == last {
				return found
			}
		}
	}
}

// A change is not marked as private when everybody could read the node then, and still can. The marks survive a restart,
// also at feature level 1, where the change log does not keep them.
func TestFeedMarksPrivateChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := Config{ID: "n1", Dir: t.TempDir()}
		n := openNode(t, cfg)
		awaitLevel(t, n)
		c := openClient(t, n, ann)
		acl := func(path string, acl []sdk.ACL) {
			c.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion})
		}
		hidden := create("/opened", "hidden")
		hidden.ACL = private
		c.must(hidden)
		acl("/opened", sdk.OpenACL())
		c.must(set("/opened", "shown"))
		c.must(create("/closed", "early"))
		acl("/closed", private)
		c.must(set("/closed", "late"))
		c.must(create("/open", "open"))
		c.must(set("/open", "last"))
		check := func(when string, unknown bool) {
			t.Helper()
			for path, want := range map[string]map[string]bool{
				"/opened": {"hidden": false, "shown": !unknown}, "/closed": {"early": false, "late": false}, "/open": {"open": true, "last": true},
			} {
				got := marks(t, n, path)
				for data, public := range want {
					if mark, there := got[data]; !there || mark != public {
						t.Errorf("%s: data %q of %s: public %v, in the feed %v; want public %v", when, data, path, mark, there, public)
					}
				}
			}
		}
		restart := func() {
			t.Helper()
			if err := (machine{n}).Restore(bytes.NewReader(capture(t, n))); err != nil {
				t.Fatal(err)
			}
		}
		check("at once", false)
		restart()
		check("after a restart", false)
		n.sessions.lock.Lock()
		n.sessions.state.Level, n.sessions.state.Feed = 1, firstRelease(t, n.sessions.state.Feed)
		n.sessions.lock.Unlock()
		restart()
		check("after a restart at level 1", true)
	})
}

// firstRelease is the feed as a cluster of the first release has it.
func firstRelease(t *testing.T, w *feed.Window) *feed.Window {
	t.Helper()
	all := make([]sdk.Transaction, 100)
	count, err := w.After(w.Floor(), all)
	if err != nil || count == len(all) {
		t.Fatal(count, err)
	}
	old := feed.New(feed.Default())
	for _, txn := range all[:count] {
		old.Append(txn)
	}
	return old
}

// What a snapshot for followers shows has the marks, too.
func TestSnapshotMarksPrivateNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, ann)
		hidden := create("/hidden", "x")
		hidden.ACL = private
		c.must(hidden)
		c.must(create("/open", "x"))
		s, err := n.Snapshot(t.Context(), "/")
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		got := make(map[string]bool)
		for dst := make([]sdk.Change, 16); ; {
			count, err := s.Next(t.Context(), dst)
			if err != nil {
				break
			}
			for _, c := range dst[:count] {
				got[c.Path] = !c.Private
			}
		}
		if public, there := got["/hidden"]; !there || public || !got["/open"] {
			t.Errorf("marks: %v", got)
		}
	})
}

// An owner takes readers off the ACL of a node, and then deletes it, opens it or creates it again. They never get its
// earlier data: not from memory, not from the files, and not after a restart.
func TestClosingHidesEarlierDataForGood(t *testing.T) {
	ben := sdk.Identity{Scheme: "digest", ID: "ben:x"}
	for name, windowBytes := range map[string]int64{"memory": 1 << 20, "files": 4 << 10} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				cfg := withFiles(t)
				cfg.Feed.Bytes = windowBytes
				n := openNode(t, cfg)
				awaitLevel(t, n)
				c := openClient(t, n, ann)
				setACL := func(path string, acl []sdk.ACL) {
					c.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion})
				}
				for _, path := range []string{"/x-deleted", "/x-opened", "/x-again", "/x-public", "/x-late"} {
					c.must(create(path, path))
				}
				c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/x-team", Data: []byte("/x-team"), ACL: append([]sdk.ACL{{Perms: sdk.PermRead, Identity: ben}}, private...)})
				fill(t, n, "/a", 50)
				for _, path := range []string{"/x-deleted", "/x-opened", "/x-again", "/x-team"} {
					setACL(path, private)
				}
				for _, path := range []string{"/x-deleted", "/x-again", "/x-team", "/x-public"} {
					c.must(sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
				}
				setACL("/x-opened", sdk.OpenACL())
				c.must(create("/x-again", "new"))
				fill(t, n, "/b", 50)
				setACL("/x-late", private) // the window of the snapshot has this closing
				setACL("/x-late", sdk.OpenACL())
				check := func(when string, want []string, who ...sdk.Identity) {
					t.Helper()
					var got []string
					for _, txn := range mustReadAll(t, n, sdk.Following{Paths: []string{"/x-*"}, Details: who != nil}, who...) {
						if change := txn.Changes[0]; who != nil || !change.Private {
							if change.Previous != nil && change.Path != "/x-public" && !slices.Contains(want, change.Path) {
								t.Errorf("%s, %v gets the previous data of %s", when, who, change.Path)
							}
							if change.Kind == sdk.Created {
								got = append(got, string(change.Data))
							}
						}
					}
					if !slices.Equal(got, want) {
						t.Errorf("%s, %v gets %q, and should get %q", when, who, got, want)
					}
				}
				for _, when := range []string{"at once", "after a start from a snapshot"} {
					check(when, []string{"/x-public", "new"})
					check(when, []string{"/x-public", "new"}, ben)
					check(when, []string{"/x-deleted", "/x-opened", "/x-again", "/x-public", "/x-late", "/x-team", "new"}, ann.Identities...)
					saveSnapshot(t, n)
					n = reopen(t, n, cfg)
				}
			})
		})
	}
}

// All readers get a large delete at the same moment, so their copies of its list add up.
func TestReaderCopiesALargeDeleteAtMostOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const nodes = 4000
		cfg := Config{ID: "n1", Feed: feed.Default()}
		cfg.Feed.Details = true
		n := openNode(t, cfg)
		withTeam(t, n)
		ann := loggedInWith(t, n, "ann:first")
		ops := []sdk.Op{create("/team/bulk", "")}
		for i := range nodes - 1 {
			ops = append(ops, create(fmt.Sprint("/team/bulk/", i), "data"))
		}
		before := ann.must(sdk.Op{Kind: sdk.OpMulti, Ops: ops}).Zxid
		ann.must(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/team/bulk"})
		for pattern, want := range map[string]int{"/team/**": 1, "/other/**": 0} {
			reader, err := n.Follow(t.Context(), sdk.Following{From: before, Paths: []string{pattern}})
			must(t, err)
			synctest.Wait()
			var start, end runtime.MemStats
			got := make([]sdk.Transaction, 1)
			runtime.ReadMemStats(&start)
			_, err = reader.Next(t.Context(), got)
			runtime.ReadMemStats(&end)
			must(t, err, reader.Close())
			copies := int(end.TotalAlloc-start.TotalAlloc) / (nodes * int(unsafe.Sizeof(sdk.Change{})))
			if copies > want || len(got[0].Changes) != want*nodes {
				t.Errorf("a reader of %s makes %d copies, and gets %d changes", pattern, copies, len(got[0].Changes))
			}
			for _, c := range got[0].Changes {
				if !c.Private || !c.InSpace || c.Previous != nil {
					t.Fatalf("a reader without details gets %+v", c)
				}
			}
		}
	})
}

// flood sets a node at a server with 100 MB a second, with many writes in flight, and returns when all are acknowledged.
func flood(t *testing.T, n *Node, path string, writes int) {
	s, err := n.Open(t.Context(), sdk.Login{Timeout: time.Minute})
	if err != nil {
		t.Error(err)
		return
	}
	caller := sdk.NewCaller(s)
	defer func() { _ = caller.Close(t.Context()) }()
	op := sdk.Op{Kind: sdk.OpSetData, Path: path, Data: make([]byte, 64<<10), Version: sdk.AnyVersion}
	for range writes / 8 {
		time.Sleep(5 * time.Millisecond)
		if _, err := caller.CallAll(t.Context(), slices.Repeat([]sdk.Op{op}, 8)...); err != nil {
			t.Error(err)
			return
		}
	}
}

// Clients of two members write many times the size of the change log, and a reader at the third takes one transaction at a
// time, with a round through the log for each. The writers never get far ahead of it, and it misses nothing.
func TestWritersWaitForAReaderAtAnotherMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const writes = 240
		c := openClusterWith(t, Config{Feed: feed.Limits{Bytes: 1 << 20}})
		reader := openClient(t, c.nodes[0], sdk.Login{})
		from := reader.must(create("/a", "")).Zxid
		changes, err := c.nodes[0].Follow(t.Context(), sdk.Following{From: from, Backpressure: true})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Close()
		var writers sync.WaitGroup
		defer writers.Wait()
		for _, n := range c.nodes[1:] {
			writers.Go(func() { flood(t, n, "/a", writes) })
		}
		got, furthest := make([]sdk.Transaction, 1), int32(0)
		for version := int32(1); version <= 2*writes; version++ {
			if _, err := changes.Next(within(t), got); err != nil || got[0].Changes[0].Version != version {
				t.Fatalf("instead of version %d: %v", version, err)
			}
			time.Sleep(2 * time.Millisecond)
			reader.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
			furthest = max(furthest, reader.must(sdk.Op{Kind: sdk.OpExists, Path: "/a"}).Result.Stat.Version-version)
		}
		if furthest > writes {
			t.Errorf("the writers were %d writes ahead of the reader", furthest)
		}
	})
}

// A reader that takes nothing delays writes only briefly. When the server can retain no more, the reader gets an error.
func TestStalledReaderStopsNoWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Feed: feed.Limits{Bytes: 1 << 20}})
		from := openClient(t, n, sdk.Login{}).must(create("/a", "")).Zxid
		changes, err := n.Follow(t.Context(), sdk.Following{From: from, Backpressure: true})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Close()
		flood(t, n, "/a", 600)
		if _, err := changes.Next(within(t), make([]sdk.Transaction, 1)); !errors.As(err, new(*sdk.CompactedError)) {
			t.Errorf("the reader gets %v", err)
		}
	})
}

// While a write waits for the reader, its session gets answers to its pings, and other clients read and write what the
// reader does not follow.
func TestOnlyFollowedWritesWait(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		held := openClient(t, n, sdk.Login{Timeout: time.Nanosecond})
		grant := func(at time.Time) {
			n.backpressure.Receive([]byte(`{"reader":"n9/1","bytes":0,"paths":["/app/**"]}`), at)
		}
		grant(time.Now().Add(time.Hour)) // this permit does not expire by itself
		write := create("/app", "")
		if err := held.Submit(within(t), 2, &write); err != nil {
			t.Fatal(err)
		}
		if m := held.ask(sdk.Op{Kind: sdk.OpPing}); m.Kind != sdk.OpPing {
			t.Fatalf("the write was answered before the ping: %+v", m)
		}
		c.must(create("/other", ""))
		if m := c.ask(get("/app")); m.Code != sdk.CodeNoNode {
			t.Errorf("the write has not waited: %v", m.Code)
		}
		grant(time.Now())
		await(t, "the permit has expired", func() bool { return c.ask(get("/app")).Code == sdk.OK })
		if slowed := n.Counts().Slowed; slowed != 1 {
			t.Errorf("%d writes count as slowed", slowed)
		}
	})
}

// healthyLog is a log that only reports that it has no trouble.
type healthyLog struct{ log }

func (healthyLog) Trouble() replica.Trouble { return "" }

// A change after a pause comes at once. Those that follow it come together when the reader has lingered.
func TestLingerCollectsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := wired(t, Config{}, healthyLog{})
		n.leadership.become(nil)
		change := func() {
			n.store.Update(func(m *fsm.Machine) {
				m.Zxid++
				m.Feed.Append(sdk.Transaction{Zxid: m.Zxid, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a"}}})
				n.feeds.wake()
			})
		}
		changes, _ := n.Follow(t.Context(), sdk.Following{Linger: 4 * time.Millisecond})
		start := time.Now()
		for _, after := range []time.Duration{10, 11, 13, 30} {
			time.AfterFunc(after*time.Millisecond, change)
		}
		var got []string
		for range 3 {
			count, _ := changes.Next(t.Context(), make([]sdk.Transaction, 8))
			got = append(got, fmt.Sprint(count, " at ", time.Since(start)))
		}
		if want := []string{"1 at 10ms", "2 at 14ms", "1 at 30ms"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// The linger follows the rate of writes up and down again, within its bounds.
func TestLingerGrowsWithTheRate(t *testing.T) {
	l, now := linger{base: 4 * time.Millisecond}, time.Now()
	for _, step := range []struct {
		perSecond int
		want      time.Duration
	}{{100, 4}, {1000, 4}, {2000, 8}, {50000, 16}, {500, 4}} {
		for range 30 {
			now = now.Add(10 * time.Millisecond)
			l.record(now, step.perSecond/100, true)
		}
		if got := l.until.Sub(now); got != step.want*time.Millisecond {
			t.Errorf("at %d writes a second the reader lingers for %v, want %d ms", step.perSecond, got, step.want)
		}
	}
}

func TestMemoryLimitsTheNumberOfStreams(t *testing.T) {
	simulate(t, func(t *testing.T) {
		budget := MemoryBudget{Limit: 2 * limitPerStream, Capacity: 4 << 20, Steady: 4 << 20}
		w := openTeamsOn(t, Config{ID: "n1", Memory: func(int64) MemoryBudget { return budget }})
		for _, name := range []string{"ruby", "bill", "ruby"} {
			w.do(access.Request{Do: access.SetStream, Name: name})
		}
		if _, err := w.try(access.Request{Do: access.SetStream, Name: "nora", Paths: []string{"/a"}}); err == nil || !strings.Contains(err.Error(), "allows 2 streams") {
			t.Errorf("the third stream: %v", err)
		}
	})
}

// Each of Ruby's tokens reads another path. Clusters without the key keep the limit of release 0.5.0.
func TestMemoryLimitsTheStreamsOfAUser(t *testing.T) {
	for key, want := range map[string]int{"true": 3, "false": access.MaxAccountStreams} {
		simulate(t, func(t *testing.T) {
			budget := MemoryBudget{Limit: 4 * limitPerBusyStream, Capacity: 4 << 20, Steady: 4 << 20}
			w := openTeamsOn(t, Config{ID: "n1", AccountStreams: key, Memory: func(int64) MemoryBudget { return budget }})
			var err error
			for i := 0; err == nil && i <= want; i++ {
				token, hash := access.NewToken()
				limit := &access.Limit{Grants: []access.Grant{{Path: fmt.Sprint("/apps/red/", i), Perms: access.Perms(sdk.PermRead)}}}
				w.do(access.Request{Do: access.AddToken, Name: "ruby", TokenHash: hash, Limit: limit})
				var who []sdk.Identity
				who, err = sdk.LogIn(t.Context(), w.node, sdk.Credentials{Secret: token})
				if err == nil {
					_, err = w.node.StreamOf(t.Context(), who, true)
				}
			}
			if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("ruby has %d streams", want)) {
				t.Errorf("with the key %s: %v", key, err)
			}
			w.do(access.Request{Do: access.SetStream, Name: "bill"})
		})
	}
}

func TestOnlyTheKeyGivesEveryLoginAStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, err := openTeamsOn(t, Config{ID: "n1"}).try(access.Request{Do: access.AddStream})
		if err == nil || !strings.Contains(err.Error(), "needs nats.account_streams") {
			t.Errorf("without the key: %v", err)
		}
	})
	for value, want := range map[string]bool{"false": false, "confirmed": true, "auto": true, "true": true, "spaces": true} {
		if got := givesStreamsToAll(&Config{AccountStreams: value}); got != want {
			t.Errorf("the value %s gives streams: %v", value, got)
		}
	}
}

// A snapshot and the feed from its zxid on, taken while others write, give what a follower from the beginning has.
func TestSnapshotAndFeedMissNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/app", ACL: sdk.OpenACL()})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/other", ACL: sdk.OpenACL()})
		for i := range 300 {
			c.must(sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/app/%03d", i), Data: []byte("old"), ACL: sdk.OpenACL()})
		}
		image, err := n.Snapshot(t.Context(), "/app")
		if err != nil {
			t.Fatal(err)
		}
		feed, err := n.Follow(t.Context(), sdk.Following{From: image.Zxid(), Paths: []string{"/app/**"}})
		if err != nil {
			t.Fatal(err)
		}
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/app/007", Version: -1})
		c.must(sdk.Op{Kind: sdk.OpSetData, Path: "/app/250", Data: []byte("new"), Version: -1})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/app/300", ACL: sdk.OpenACL()})

		have := map[string]string{}
		for dst := make([]sdk.Change, 7); ; {
			got, err := image.Next(t.Context(), dst)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			for _, change := range dst[:got] {
				have[change.Path] = string(change.Data)
			}
		}
		if err := image.Close(); err != nil {
			t.Fatal(err)
		}
		if len(have) != 301 || have["/app/007"] != "old" || have["/app/250"] != "old" {
			t.Fatalf("the snapshot shows %d nodes, /app/007 %q, /app/250 %q", len(have), have["/app/007"], have["/app/250"])
		}
		var told []string
		for dst := make([]sdk.Transaction, 3); len(told) < 3; {
			got, err := feed.Next(within(t), dst)
			if err != nil {
				t.Fatal(err)
			}
			for _, change := range dst[:got] {
				told = append(told, fmt.Sprint(change.Changes[0].Kind, " ", change.Changes[0].Path))
			}
		}
		if want := "[deleted /app/007 changed /app/250 created /app/300]"; fmt.Sprint(told) != want {
			t.Errorf("after it came %v, want %s", told, want)
		}
		if _, err := image.Next(t.Context(), make([]sdk.Change, 1)); err == nil {
			t.Error("a snapshot goes on after it was closed")
		}
		if _, err := n.Snapshot(t.Context(), "app"); err == nil {
			t.Error("a path that is none has a snapshot")
		}
	})
}

// Few snapshots are open at a time, and one that nobody reads is taken away when its time is over.
func TestSnapshotsAreTakenBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		var open []sdk.Snapshot
		for range maxSnapshots {
			s, err := n.Snapshot(t.Context(), "/")
			if err != nil {
				t.Fatal(err)
			}
			open = append(open, s)
		}
		if _, err := n.Snapshot(t.Context(), "/"); err == nil {
			t.Error("there is no end to snapshots")
		}
		n.subtrees.takeBack(time.Now())
		if _, err := open[0].Next(t.Context(), make([]sdk.Change, 1)); err != nil {
			t.Errorf("taken back before its time: %v", err)
		}
		n.subtrees.takeBack(time.Now().Add(2 * snapshotTime))
		if _, err := open[0].Next(t.Context(), make([]sdk.Change, 1)); err == nil {
			t.Error("nobody took it back")
		}
		if _, err := n.Snapshot(t.Context(), "/"); err != nil {
			t.Errorf("after all were taken back: %v", err)
		}
	})
}

// Clients that hold all snapshots for identities leave the others to NATS. A second Close frees no second place.
func TestSnapshotsForIdentitiesHaveTheirOwnLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		var last sdk.Snapshot
		for range maxSnapshotsAs {
			var err error
			if last, err = n.SnapshotAs(t.Context(), nil, "/"); err != nil {
				t.Fatal(err)
			}
		}
		for range maxSnapshots {
			if _, err := n.Snapshot(t.Context(), "/"); err != nil {
				t.Fatal(err)
			}
		}
		_, _ = last.Close(), last.Close()
		if _, err := n.SnapshotAs(t.Context(), nil, "/"); err != nil {
			t.Errorf("after one was closed: %v", err)
		}
		if _, err := n.SnapshotAs(t.Context(), nil, "/"); err == nil {
			t.Error("the limit does not hold")
		}
	})
}

// Clients hold all their places, and a stream needs longer for its snapshot than a client may.
func TestStreamKeepsItsSnapshotWhileItReads(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.SetStream, Name: "ann"})
		all, _ := n.AwaitStreams(t.Context(), 0)
		open := func(who []sdk.Identity, count int) (last sdk.Snapshot) {
			for range count {
				var err error
				last, err = n.SnapshotAs(t.Context(), who, "/")
				if err != nil {
					t.Fatal(err)
				}
			}
			return last
		}
		isOver := func(s sdk.Snapshot) bool {
			n.subtrees.takeBack(time.Now())
			_, err := s.Next(t.Context(), make([]sdk.Change, 1))
			return errors.Is(err, errSnapshotOver)
		}
		ofClient, ofStream := open(nil, maxSnapshotsAs), open(all.List[0].Reader, maxStreamSnapshots-1)
		ofPublisher := open([]sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: "nats"}}, 1)
		if _, err := n.Snapshot(t.Context(), "/"); err != nil {
			t.Errorf("the shared stream gets no snapshot: %v", err)
		}
		for round := range 2 {
			time.Sleep(snapshotTime * 2 / 3)
			if client, stream := isOver(ofClient), isOver(ofStream); client != (round == 1) || stream {
				t.Fatalf("round %d: the client's snapshot is over: %v, and the stream's: %v", round, client, stream)
			}
			if isOver(ofPublisher) {
				t.Fatalf("round %d: the snapshot of a frontend's publisher is over", round)
			}
		}
		time.Sleep(snapshotTime + time.Second)
		if !isOver(ofStream) {
			t.Error("a stream keeps a snapshot that it does not read")
		}
	})
}
