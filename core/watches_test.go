package core

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// heard gives the events that came since it was last asked.
func (c *client) heard() []string {
	var list []string
	for _, e := range c.events {
		list = append(list, fmt.Sprint(e.Kind, " ", e.Path))
	}
	c.events = nil
	return list
}

// What a persistent or recursive watch misses while its client is away is told when it comes back: in order, each
// event once, and only of nodes the client may read.
func TestLastingWatchesHearWhatTheyMissed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		c.must(create("/app", ""))
		c.must(sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchRecursive, Path: "/app"})
		seen := c.must(create("/app/a", "")).Zxid
		if got, want := c.heard(), []string{"NodeCreated /app/a"}; !slices.Equal(got, want) {
			t.Fatalf("heard %v, want %v", got, want)
		}
		info := c.Info()
		_ = c.Close()
		whileAway(openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.1"}}}))

		again := openClient(t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:], LastZxid: seen})
		again.must(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{
			RelativeZxid: seen, Persistent: []string{"/app"}, Recursive: []string{"/app"},
		}})
		want := []string{
			"NodeDataChanged /app/a",
			"NodeChildrenChanged /app", // all that may be told of the secret node
			"NodeDeleted /app/a", "NodeChildrenChanged /app",
			"NodeCreated /app/b", "NodeChildrenChanged /app",
		}
		if got := again.heard(); !slices.Equal(got, want) {
			t.Errorf("heard %v, want %v", got, want)
		}
		again.must(create("/app/c", ""))
		if got := again.heard(); len(got) != 2 {
			t.Errorf("heard %v after coming back", got)
		}
		again.must(sdk.Op{Kind: sdk.OpCheckWatches, Type: sdk.WatchPersistent, Path: "/app"})
		again.must(sdk.Op{Kind: sdk.OpRemoveWatches, Type: sdk.WatchAny, Path: "/app"})
		if m := again.ask(sdk.Op{Kind: sdk.OpCheckWatches, Type: sdk.WatchAny, Path: "/app"}); m.Code != sdk.CodeNoWatcher {
			t.Errorf("after removal: %v", m.Code)
		}
	})
}

func whileAway(other *client) {
	secret := create("/app/secret", "")
	secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "ip", ID: "10.0.0.1"}}}
	other.must(set("/app/a", "1"))
	other.must(secret)
	other.must(sdk.Op{Kind: sdk.OpDelete, Path: "/app/a", Version: sdk.AnyVersion})
	other.must(create("/elsewhere", ""))
	other.must(create("/app/b", ""))
}

// Who comes back is not told of a node that it may not read, whatever the list of its watches says; the end of a node is
// no secret.
func TestResumedWatchesNeedRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		owner := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.1"}}})
		secret := create("/secret", "")
		secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "ip", ID: "10.0.0.1"}}}
		owner.must(secret)
		owner.must(create("/open", ""))
		c := openClient(t, n, sdk.Login{})
		all := []string{"/secret", "/open", "/gone"}
		c.must(sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{Data: all, Exist: all, Child: all}})
		want := []string{
			"NodeDataChanged /open", "NodeDeleted /gone", "NodeCreated /open", "NodeChildrenChanged /open", "NodeDeleted /gone",
		}
		if got := c.heard(); !slices.Equal(got, want) {
			t.Errorf("heard %v, want %v", got, want)
		}
	})
}

// comeBack ends a client's connection and takes its session up again.
func (c *client) comeBack(n *Node) *client {
	info := c.Info()
	_ = c.Close()
	return openClient(c.t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:]})
}

// multi does many operations in few transactions.
func (c *client) multi(count int, op func(i int) sdk.Op) {
	for done := 0; done < count; {
		var ops []sdk.Op
		for ; done < count && len(ops) < 1000; done++ {
			ops = append(ops, op(done))
		}
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
	}
}

// TestWhoMissedMuchComesBack: however much a client's watches have missed, it is told what is most of use, the newest, and
// goes on.
func TestWhoMissedMuchComesBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		writer := openClient(t, n, sdk.Login{})
		writer.must(create("/often", ""))
		writer.must(create("/many", ""))
		writer.must(create("/once", "")) // before the others: it must not be lost among them
		seen := writer.must(create("/last", "")).Zxid
		once := writer.must(set("/once", "")).Zxid
		writer.multi(70_000, func(int) sdk.Op { return set("/often", "") })
		writer.multi(70_000, func(i int) sdk.Op { return create(fmt.Sprintf("/many/%d", i), "") })
		often := writer.must(set("/often", "")).Zxid
		changed := func(path string, zxid int64) sdk.Event {
			return sdk.Event{Kind: sdk.EventDataChanged, Path: path, Zxid: zxid}
		}
		c := openClient(t, n, sdk.Login{})
		for _, test := range []struct {
			w    sdk.Watches
			must []sdk.Event
		}{
			{sdk.Watches{Persistent: []string{"/often", "/once"}}, []sdk.Event{changed("/once", once), changed("/often", often)}},
			{sdk.Watches{Recursive: []string{"/"}}, []sdk.Event{changed("/often", often)}},
		} {
			c = c.comeBack(n)
			test.w.RelativeZxid = seen
			c.must(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &test.w})
			if len(c.events) >= 1<<15 {
				t.Errorf("%v: %d events", test.w, len(c.events))
			}
			for _, e := range test.must {
				if !slices.Contains(c.events, e) {
					t.Errorf("%v: %+v is not told", test.w, e)
				}
			}
			c.must(set("/last", ""))
		}
		paths := make([]string, 1<<17)
		for i := range paths {
			paths[i] = "/gone"
		}
		c = c.comeBack(n)
		c.must(sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{Data: paths}})
		if len(c.events) != len(paths) {
			t.Errorf("%d one-shot watches of what is gone: %d events", len(paths), len(c.events))
		}
		c.must(set("/last", ""))
	})
}

// TestComingBackMissesNothing: a client that comes and goes while others write is told of each write once, between what is
// looked through before its turn, what is added until then, and what is told to those who watch.
func TestComingBackMissesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		seen := c.must(create("/a", "")).Zxid
		first, done := seen, make(chan struct{})
		writer := openClient(t, n, sdk.Login{})
		stop := make(chan struct{})
		go func() {
			defer close(done)
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
					_, _ = writer.try(set("/a", fmt.Sprint(i)))
				}
			}
		}()
		random := rand.New(rand.NewPCG(1, 1))
		var told []int64
		for range 60 {
			c = c.comeBack(n)
			if random.IntN(2) == 0 { // it has to wait for its turn
				op := set("/b", "")
				if err := c.Submit(within(t), 7, &op); err != nil {
					t.Fatal(err)
				}
			}
			op := sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{RelativeZxid: seen, Persistent: []string{"/a"}}}
			if err := c.Submit(within(t), 1, &op); err != nil {
				t.Fatal(err)
			}
			for dst, more := make([]sdk.Message, 1), 1+random.IntN(20); more > 0; {
				if _, err := c.Next(within(t), dst); err != nil {
					t.Fatal(err)
				}
				if e := dst[0].Event; e != nil {
					told, seen, more = append(told, e.Zxid), e.Zxid, more-1
				}
			}
		}
		close(stop)
		<-done
		synctest.Wait() // Apply still uses the change log after the last reply
		var want []int64
		batch := make([]sdk.Transaction, 1)
		for at := first; at < seen; at = batch[0].Zxid {
			if count, err := n.sessions.state.Feed.After(at, batch); count == 0 {
				t.Fatal(err)
			}
			if batch[0].Changes[0].Path == "/a" && batch[0].Zxid <= seen {
				want = append(want, batch[0].Zxid)
			}
		}
		if !slices.Equal(told, want) {
			t.Errorf("told of %v, and there were %v", told, want)
		}
	})
}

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

func TestAWatcherLearnsOfADeleteThatTheChangeLogHasDropped(t *testing.T) {
	returnAfterLargeDelete(t, feed.Limits{Bytes: 1})
}

func TestAWatcherGetsTheChangesBeforeALargeDelete(t *testing.T) {
	returnAfterLargeDelete(t, feed.Default())
}

// returnAfterLargeDelete checks the events of a watcher that has missed some writes and a delete of too many nodes.
func returnAfterLargeDelete(t *testing.T, limits feed.Limits) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(2 << 20), Feed: limits})
		c, folder := openKeys(t, n), "/jobs/"+strings.Repeat("p", 32<<10)
		crowd := "/crowd" + strings.Repeat("p", 8<<10) // with long paths, few nodes pass the limits
		for _, path := range []string{"/app", "/app/set", "/quiet", crowd} {
			c.must(create(path, ""))
		}
		c.multi(125, func(i int) sdk.Op { return create(fmt.Sprint(crowd, "/", i), "") })
		c.must(onKeys(putKey(folder+"/kept", "v")))
		seen := c.must(onKeys(putKey(folder+"/00007"+strings.Repeat("/d", 130), "v"))).Zxid
		c.must(set("/app/set", "v"))
		c.must(set(crowd+"/7", "v"))
		c.must(create("/new", ""))
		hidden := create("/hidden", "")
		hidden.ACL = []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}
		c.must(hidden)
		deleted := c.must(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd" + folder + "/00007"}).Zxid
		c.must(create("/unwatched", ""))

		c = c.comeBack(n)
		c.must(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{
			RelativeZxid: seen,
			Persistent:   []string{"/etcd" + folder, "/etcd" + folder + "/00007", "/new", "/hidden", "/quiet", "/quiet/never"},
			Recursive:    []string{crowd, "/etcd", "/app", "/quiet"},
		}})
		want := []sdk.Event{
			{Kind: sdk.EventChildrenChanged, Path: "/etcd" + folder, Zxid: deleted},
			{Kind: sdk.EventDeleted, Path: "/etcd" + folder + "/00007", Zxid: deleted},
			{Kind: sdk.EventCreated, Path: "/new", Zxid: deleted},
			{Kind: sdk.EventDataChanged, Path: crowd, Zxid: deleted},
			{Kind: sdk.EventDataChanged, Path: "/app/set", Zxid: deleted},
			{Kind: sdk.EventDataChanged, Path: "/etcd" + folder, Zxid: deleted},
		}
		if limits == feed.Default() {
			want = []sdk.Event{
				{Kind: sdk.EventDataChanged, Path: "/app/set", Zxid: seen + 1},
				{Kind: sdk.EventDataChanged, Path: crowd + "/7", Zxid: seen + 2},
				{Kind: sdk.EventCreated, Path: "/new", Zxid: seen + 3},
				want[0], want[1], want[3], want[5],
			}
		}
		if !slices.Equal(c.events, want) {
			t.Errorf("the watcher gets %.600s", strings.ReplaceAll(fmt.Sprint(c.events), "pp", ""))
		}
	})
}

func TestOnlyAWatcherThatLosesOrGainsItsRightIsDisconnected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token := withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.AddRole, Name: "team.all", Grants: grantOn("/team", sdk.PermRead)})
		mustAccess(t, n, access.Request{Do: access.AddRole, Name: "auditor", Grants: grantOn("/", sdk.PermRead)})
		reader, all := []string{"team.reader"}, []string{"team.all"}
		swap := func(from, to []string) access.Request {
			return access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: from, Roles: to}
		}
		for _, step := range []struct {
			name        string
			change      access.Request
			stays, ends string // watched paths
		}{
			{"a wider role", swap(reader, all), "/team/app", "/team/other"},
			{"a narrower role", swap(all, reader), "/team/app/x", "/team/other"},
			{"a new space", access.Request{Do: access.AddSpace, Name: "new", Path: "/new"}, "/team/hidden-before", "/new/x"},
			{"a removed role", access.Request{Do: access.RemoveRole, Name: "team.reader"}, "/", "/team/app"},
			{"a first role", swap(nil, all), "/new/x", "/team/app"},
			{"a role above the spaces", swap(nil, []string{"auditor"}), "/team/app", "/new/x"},
			{"the loss of that role", swap([]string{"auditor"}, nil), "/team/app", "/new/x"},
			{"a removed space", access.Request{Do: access.RemoveSpace, Name: "team", Force: true}, "/team/app", ""},
			{"a removed space of others", access.Request{Do: access.RemoveSpace, Name: "new", Force: true}, "/", "/new/x"},
		} {
			watchers := map[string]*client{}
			for _, path := range []string{step.stays, step.ends} {
				if path != "" {
					watchers[path] = loggedInWith(t, n, token)
					watchers[path].must(sdk.Op{Kind: sdk.OpAddWatch, Path: path, Type: sdk.WatchPersistent})
				}
			}
			mustAccess(t, n, step.change)
			for path, c := range watchers {
				if _, err := c.try(get("/")); errors.Is(err, sdk.ErrRevoked) != (path == step.ends) {
					t.Errorf("after %s, the watcher of %s gets %v", step.name, path, err)
				}
			}
		}
	})
}

func TestOneShotWatchesFireWhenTheirRoleReturns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token, reader := withTeam(t, n), []string{"team.reader"}
		ann := loggedInWith(t, n, "ann:first")
		ann.must(create("/team/app", "0"))
		ann.must(create("/team/app/gone", ""))
		ann.must(create("/team/other", ""))
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: reader})
		ben := loggedInWith(t, n, token)
		ben.must(sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{
			RelativeZxid: n.store.Zxid(), Data: []string{"/", "/team/app", "/team/app/gone", "/team/other"}, Child: []string{"/team/app"},
		}})
		ann.must(set("/team/app", "1"))
		ann.must(sdk.Op{Kind: sdk.OpDelete, Path: "/team/app/gone", Version: sdk.AnyVersion})
		ben.must(sdk.Op{Kind: sdk.OpCheckWatches, Path: "/team/app", Type: sdk.WatchData}) // it must not reveal the change
		if len(ben.events) > 0 {
			t.Errorf("without the role, the watcher gets %+v", ben.events)
		}

		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ben", Roles: reader})
		ann.must(set("/team/app", "2"))
		ben.must(sdk.Op{Kind: sdk.OpPing})
		var got []sdk.Event
		for _, e := range ben.events {
			got = append(got, sdk.Event{Kind: e.Kind, Path: e.Path})
		}
		want := []sdk.Event{
			{Kind: sdk.EventDataChanged, Path: "/team/app"}, {Kind: sdk.EventDeleted, Path: "/team/app/gone"},
			{Kind: sdk.EventChildrenChanged, Path: "/team/app"},
		}
		if !slices.Equal(got, want) {
			t.Errorf("with the role back, the watcher gets %+v", got)
		}
	})
}

func TestARecursiveWatcherAboveASpaceIsDisconnectedWhenThatIsHiddenOrRevealed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token := withTeam(t, n)
		beside := loggedInWith(t, n, token)
		beside.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/team", Type: sdk.WatchRecursive})
		for _, change := range []access.Request{
			{Do: access.AddSpace, Name: "new", Path: "/new"}, {Do: access.ChangeAccount, Name: "ben", Roles: []string{"new.owner"}},
		} {
			above := loggedInWith(t, n, token)
			above.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
			mustAccess(t, n, change)
			above.isRevokedWithin(time.Second)
			beside.must(get("/"))
		}
	})
}

func TestAWatcherThatGivesUpItsRoleGetsTheReplyFirst(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token, owner := withTeam(t, n), []string{"team.owner"}
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ben", Roles: owner})
		ben := loggedInWith(t, n, token)
		ben.must(sdk.Op{Kind: sdk.OpGetChildren, Path: "/team", Watch: true})
		if reply := ben.manage(access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: owner}); reply.Error != "" {
			t.Fatal(reply.Error)
		}
		ben.isRevokedWithin(time.Second)
	})
}
