package http_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	nethttp "net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// hold is the answer to a request for the lock /l.
type hold struct {
	Node, Lease, Error string
	Token              int64
}

func (h hold) release() string {
	return fmt.Sprintf("/v1/lock?path=/l&lease=%s&token=%d", h.Lease, h.Token)
}

func (h hold) fencedWrite() string {
	return fmt.Sprintf(`{"ops":[{"op":"check","path":%q,"token":%d},{"op":"put","path":"/guarded"}]}`, h.Node, h.Token)
}

func once(lease string) string { return `{"path":"/l","lease":"` + lease + `"}` }

// take gets the lock, which must be free.
func (a *api) take(lease string) (h hold) {
	a.t.Helper()
	a.ask("POST", "/v1/lock", once(lease), &h)
	return h
}

// wait sends a request that waits for the lock. hangUp closes its connection.
func (a *api) wait(lease string) (answer <-chan hold, hangUp func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	result := make(chan hold, 1)
	go func() { // ends with the test at the latest
		var h hold
		request, _ := nethttp.NewRequestWithContext(ctx, "POST", a.url+"/v1/lock", strings.NewReader(`{"path":"/l","lease":"`+lease+`","wait":3600000}`))
		request.Header.Set("Content-Type", "application/json")
		response, err := a.client.Do(request)
		if err == nil {
			err = errors.Join(json.NewDecoder(response.Body).Decode(&h), response.Body.Close())
		}
		if err != nil {
			h.Error = err.Error()
		}
		result <- h
	}()
	return result, cancel
}

// state returns the holder of the lock, and how many wait.
func (a *api) state() (hold, int) {
	a.t.Helper()
	var state struct {
		Holder  hold
		Waiting int
	}
	a.ask("GET", "/v1/lock?path=/l", "", &state)
	return state.Holder, state.Waiting
}

func (a *api) awaitWaiting(want int) {
	a.t.Helper()
	await(a.t, func() bool { _, waiting := a.state(); return waiting == want })
}

func ticket(lease string) string { return "/l/_c_lease-" + lease + "-ticket" }

// awaitRequests waits until so many requests have written the ticket of a lease.
func (a *api) awaitRequests(lease string, count int) {
	a.t.Helper()
	await(a.t, func() bool {
		return strings.Contains(a.send("GET", "/v1/node?path="+ticket(lease), "").text, fmt.Sprintf(`"version":%d,`, count-1))
	})
}

func TestLockPassesOnInOrderAndFencesEarlierHolders(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann, ben, cem := a.lease(), a.lease(), a.lease()
		first := a.take(ann)
		a.fails("POST", "/v1/lock", once(ben), 409, "Taken")
		a.fails("POST", "/v1/lock", `{"path":"/l","lease":"`+ben+`","wait":20}`, 409, "Taken")
		a.has("GET", "/v1/lease?lease="+ben, "", `"nodes":[]`)
		benGets, _ := a.wait(ben)
		a.awaitWaiting(1)
		cemGets, _ := a.wait(cem)
		a.awaitWaiting(2)
		a.ask("POST", "/v1/multi", first.fencedWrite(), nil)

		a.has("DELETE", first.release(), "", `"released":true`)
		a.has("DELETE", first.release(), "", `"released":false`)
		second := <-benGets
		if holder, _ := a.state(); holder != second || second.Token <= first.Token {
			t.Errorf("after %+v came %+v, and the holder is %+v", first, second, holder)
		}
		a.fails("POST", "/v1/multi", first.fencedWrite(), 412, "NotHolder")

		a.ask("DELETE", "/v1/lease?lease="+ben, "", nil)
		if third := <-cemGets; third.Token <= second.Token {
			t.Errorf("after %+v came %+v", second, third)
		}
		a.fails("POST", "/v1/multi", second.fencedWrite(), 412, "NotHolder")
		a.fails("POST", "/v1/lock", once(ben), 404, "NoLease")
	})
}

func TestLateRequestsDoNotTouchALaterHoldOfTheSameLease(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		old := a.take(a.lease())
		a.ask("DELETE", "/v1/node?path=/l&recursive=true", "", nil)
		now := a.take(old.Lease)
		if now.Node != old.Node {
			t.Fatalf("the name of the node does not repeat: %s, %s", old.Node, now.Node)
		}
		a.has("DELETE", old.release(), "", `"released":false`)
		a.fails("DELETE", "/v1/lock?path=/l&lease="+old.Lease, "", 400, "BadArguments")
		a.fails("POST", "/v1/multi", old.fencedWrite(), 412, "NotHolder")
		a.ask("POST", "/v1/multi", now.fencedWrite(), nil)
	})
}

func TestWaitEndsWhenTheLeaseLeavesTheQueue(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.take(a.lease())
		ben := a.lease()
		for _, test := range [][2]string{{"/v1/lock?path=/l&lease=", "Withdrawn"}, {"/v1/lease?lease=", "NoLease"}} {
			answer, _ := a.wait(ben)
			a.awaitWaiting(1)
			a.ask("DELETE", test[0]+ben, "", nil)
			if got := <-answer; got.Error != test[1] {
				t.Errorf("%+v, want %s", got, test[1])
			}
		}
		_, hangUp := a.wait(a.lease())
		a.awaitWaiting(1)
		hangUp()
		a.awaitWaiting(0)
	})
}

// The server has seen that the lock is free, and the lease ends before the server answers.
func TestLockIsNotReportedAfterItsLeaseEnded(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		looked, resume, multis := make(chan struct{}), make(chan struct{}), 0
		a, slow := serve(t, node, http.Config{}), serve(t, tampering{node, func(op *sdk.Op) {
			if op.Kind == sdk.OpMulti {
				if multis++; multis == 2 {
					close(looked)
					<-resume
				}
			}
		}}, http.Config{})
		ann := a.lease()
		answer, _ := slow.wait(ann)
		select {
		case <-looked:
		case got := <-answer:
			t.Fatalf("%+v was reported without a write", got)
		}
		a.ask("DELETE", "/v1/lease?lease="+ann, "", nil)
		close(resume)
		if got := <-answer; got.Error != "NoLease" {
			t.Errorf("%+v", got)
		}
	})
}

func TestRepeatedRequestsShareOnePlaceAndOneToken(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a, b := serve(t, node, http.Config{}), serve(t, node, http.Config{})
		first, ben := a.take(a.lease()), a.lease()
		if again := b.take(first.Lease); again != first {
			t.Errorf("%+v, and then %+v", first, again)
		}
		var answers []<-chan hold
		for _, member := range []*api{a, b, a, b} {
			answer, _ := member.wait(ben)
			answers = append(answers, answer)
		}
		a.awaitRequests(ben, len(answers))
		a.ask("DELETE", first.release(), "", nil)
		for _, answer := range answers {
			got := <-answer
			if holder, waiting := a.state(); got != holder || waiting != 0 {
				t.Errorf("%+v, but %+v holds the lock and %d wait", got, holder, waiting)
			}
		}
	})
}

func TestServerThatStopsTakesItsWaitersOutOfTheQueue(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a := serve(t, node, http.Config{})
		a.take(a.lease())
		member := serve(t, node, http.Config{})
		answer, _ := member.wait(a.lease())
		a.awaitWaiting(1)
		member.stop()
		got := <-answer
		if _, waiting := a.state(); waiting != 0 || got.Error != "ConnectionLoss" {
			t.Errorf("%+v, and %d wait", got, waiting)
		}
	})
}

func TestElection(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		s := a.events("/v1/election/observe?path=/l", "")
		want := func(part string) {
			t.Helper()
			if e := s.next(); e.name != "leader" || !strings.Contains(e.data, part) {
				t.Errorf("%+v, want %s", e, part)
			}
		}
		want(`"holder":null`)
		var leader hold
		a.ask("POST", "/v1/election", `{"path":"/l","lease":"`+a.lease()+`","data":"ann"}`, &leader)
		want(`"data":"ann"`)
		next, _ := a.wait(a.lease())
		a.awaitWaiting(1)

		proclaim := func(token int64) string {
			return fmt.Sprintf(`{"path":"/l","lease":%q,"token":%d,"data":"ann:80"}`, leader.Lease, token)
		}
		a.fails("PUT", "/v1/election", proclaim(leader.Token+1), 412, "NotHolder")
		a.ask("PUT", "/v1/election", proclaim(leader.Token), nil)
		want(`"data":"ann:80"`)
		a.ask("POST", "/v1/multi", leader.fencedWrite(), nil)
		a.has("GET", "/v1/node?path=/l/_c_lease-"+leader.Lease+"-latch-0000000001", "", `"version":0,`) // a LeaderLatch keeps its watch

		a.ask("DELETE", strings.Replace(leader.release(), "lock", "election", 1), "", nil)
		want(fmt.Sprintf(`"token":%d`, (<-next).Token))
		a.fails("PUT", "/v1/election", proclaim(leader.Token), 412, "NotHolder")
	})
}

// The names of the nodes are written down twice, here and in sdk/recipes. This test shows that they agree.
func TestLocksExcludeTheRecipesOfEveryLayout(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		server := clienttest.Start(t)
		a := serve(t, server.Host(), http.Config{})
		await(t, func() bool { return a.send("POST", "/v1/lease", `{"ttl":1000}`).status != 501 })
		k, err := client.Dial(t.Context(), server.Config("program"))
		if err != nil {
			t.Fatal(err)
		}
		defer k.Close()
		ann := a.lease()
		curator, kazoo := recipes.ReadWriteLock{Client: k, Path: "/l"}, recipes.ReadWriteLock{Client: k, Path: "/l", Layout: recipes.Kazoo}
		for marker, lock := range map[string]*recipes.Lock{
			"-lock-": {Client: k, Path: "/l"}, "-latch-": {Client: k, Path: "/l", Layout: recipes.CuratorLatch},
			"__WRIT__": curator.Reader(), "__lock__": kazoo.Reader(), "__WRIT__0": curator.Writer(), "__lock__0": kazoo.Writer(),
		} {
			theirs, err := lock.Acquire(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			a.fails("POST", "/v1/lock", once(ann), 409, "Taken")
			answer, _ := a.wait(ann)
			a.awaitWaiting(1)
			if holder, _ := a.state(); holder != (hold{Node: theirs.Node(), Token: theirs.Token()}) {
				t.Errorf("%s: the holder is %+v", marker, holder)
			}
			if err := theirs.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
			ours := <-answer
			a.has("GET", "/v1/children?path=/l", "", marker) // Curator and kazoo look only for this
			if _, err := lock.Try(t.Context()); !errors.Is(err, recipes.ErrTaken) || ours.Token <= theirs.Token() {
				t.Errorf("%s: %v beside %+v", marker, err, ours)
			}
			a.awaitWaiting(0)
			a.ask("DELETE", ours.release(), "", nil)
		}
	})
}

// The reader of kazoo 2.8 waits for every writer, also for one behind it.
func TestWaiterStepsAsideForAReaderOfKazoo(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.ask("PUT", "/v1/node", `{"path":"/l/f00__rlock__","create":true,"mode":"sequential"}`, nil)
		s := a.watch("pattern=/l/*-ticket", "")
		s.want("ready", "")
		ann := a.lease()
		answer, _ := a.wait(ann)
		s.want("change", "created "+ticket(ann))
		s.want("change", "deleted "+ticket(ann))
		a.ask("DELETE", "/v1/node?path=/l/f00__rlock__0000000000", "", nil)
		if got := <-answer; got.Token == 0 {
			t.Errorf("%+v", got)
		}
	})
}

func TestRepetitionThatGivesUpLeavesTheWaiterItsPlace(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a, b := serve(t, node, http.Config{}), serve(t, node, http.Config{})
		first, ben := a.take(a.lease()), a.lease()
		answer, _ := a.wait(ben)
		a.awaitWaiting(1)
		a.wait(a.lease())
		a.awaitWaiting(2)
		b.fails("POST", "/v1/lock", once(ben), 409, "Taken")
		a.ask("DELETE", first.release(), "", nil)
		if got := <-answer; got.Lease != ben {
			t.Errorf("%+v", got)
		}
	})
}

func TestLockList(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		a := serve(t, host, http.Config{})
		var list struct {
			Complete bool
			Locks    []struct {
				Path             string
				Holding, Waiting int
				Contenders       []struct {
					Holds, Shared  bool
					Session, Lease string
				}
			}
		}
		if a.ask("GET", "/v1/locks", "", &list); !list.Complete || len(list.Locks) != 0 {
			t.Fatalf("%+v", list)
		}
		var granted hold
		ann := a.as("ann", "x")
		ann.ask("POST", "/v1/lease", `{"ttl":3600000}`, &granted)
		ann.take(granted.Lease)
		session, err := host.Open(t.Context(), sdk.Login{Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		client := sdk.NewCaller(session)
		defer client.Close(t.Context())
		a.ask("POST", "/v1/node", `{"path":"/rw"}`, nil)
		for _, name := range []string{"a__READ__", "b__READ__", "c__WRIT__", "d__READ__"} {
			if _, err := client.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/rw/" + name, Mode: sdk.ModeEphemeralSequential, ACL: sdk.OpenACL()}); err != nil {
				t.Fatal(err)
			}
		}
		if ann.ask("GET", "/v1/locks?sync=true", "", &list); !list.Complete || len(list.Locks) != 2 {
			t.Fatalf("%+v", list)
		}
		if l := list.Locks[0]; l.Path != "/l" || l.Holding != 1 || l.Waiting != 0 || l.Contenders[0].Lease != granted.Lease {
			t.Errorf("the lock of a lease: %+v", l)
		}
		if l := list.Locks[1]; l.Holding != 2 || l.Waiting != 2 || !l.Contenders[1].Holds || l.Contenders[3].Holds || l.Contenders[0].Session == "" {
			t.Errorf("a read lock: %+v", l)
		}
		for query, want := range map[string]int{"path=/rw": 4, "path=/l": 0, "path=/l&leases=true&name=latch": 1} {
			var page struct{ Matches []struct{ Ephemeral bool } }
			ann.ask("GET", "/v1/search?"+query, "", &page)
			if got := slices.DeleteFunc(page.Matches, func(m struct{ Ephemeral bool }) bool { return !m.Ephemeral }); len(got) != want {
				t.Errorf("a search with %s marks %d nodes as ephemeral", query, len(got))
			}
		}
		if a.ask("GET", "/v1/locks", "", &list); list.Complete || len(list.Locks) != 1 {
			t.Errorf("for a caller that may not use the lease: %+v", list)
		}
	})
}

func TestCursorOfTheLockListIsNeverAHiddenPath(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		a := serve(t, host, http.Config{})
		session, err := host.Open(t.Context(), sdk.Login{Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		holder := sdk.NewCaller(session)
		defer holder.Close(t.Context())
		var ops []sdk.Op
		for i := range 502 {
			path, acl := fmt.Sprintf("/job%03d", i), sdk.OpenACL()
			if i == 499 {
				path, acl = path+"-secret", []sdk.ACL{{Perms: sdk.PermCreate, Identity: sdk.Anyone}}
			}
			ops = append(ops, sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: acl},
				sdk.Op{Kind: sdk.OpCreate, Path: path + "/a__WRIT__", Mode: sdk.ModeEphemeralSequential, ACL: sdk.OpenACL()})
		}
		if _, err := holder.Do(t.Context(), sdk.Op{Kind: sdk.OpMulti, Ops: ops}); err != nil {
			t.Fatal(err)
		}
		var page struct{ Next string }
		if a.ask("GET", "/v1/locks?sync=true", "", &page); page.Next != "/job500" {
			t.Errorf("the cursor is %q", page.Next)
		}
		a.has("GET", "/v1/locks?after=/job500", "", `"/job501"`, `"complete":true`)
	})
}

// slowInspector takes ten seconds for each read.
type slowInspector struct{ http.Inspector }

func (slowInspector) Inspect(context.Context, sdk.Op) (sdk.Result, error) {
	time.Sleep(10 * time.Second)
	return sdk.Result{}, nil
}

func TestSearchForLocksOfLeasesDelaysNoOtherList(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Inspector: slowInspector{}})
		done := make(chan struct{})
		go func() {
			defer close(done)
			a.send("GET", "/v1/locks", "")
		}()
		time.Sleep(2 * time.Second)
		for _, address := range []string{"/v1/sessions", "/v1/locks?no_leases=true"} {
			began := time.Now()
			if a.ask("GET", address, "", nil); time.Since(began) > time.Second {
				t.Errorf("%s takes %v", address, time.Since(began))
			}
		}
		<-done
	})
}
