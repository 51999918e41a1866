package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// process is one process of a subscriber.
type process struct {
	t       *testing.T
	node    *Node
	by      sdk.Subscriber
	request sdk.SubscriptionRequest
	page    sdk.SubscriptionPage // the last one
}

func newProcess(t *testing.T, n *Node, who []sdk.Identity, paths ...string) *process {
	request := sdk.SubscriptionRequest{Name: "printer", Paths: paths, Max: 100, Wait: time.Second}
	return &process{t: t, node: n, by: sdk.Subscriber{Who: who}, request: request}
}

// try acknowledges the last page, and asks for the next one.
func (p *process) try() error {
	page, err := p.node.NextChanges(within(p.t), p.by, p.request)
	if err == nil {
		p.page, p.request.Ack = page, page.Ack
	}
	return err
}

// next returns the next page as words: "gap", or the data of a change, with its deliveries if there were several.
func (p *process) next() (words []string) {
	p.t.Helper()
	if err := p.try(); err != nil {
		p.t.Fatal(err)
	}
	if p.page.Gap {
		return []string{"gap"}
	}
	for _, c := range p.page.Changes {
		word, _, _ := strings.Cut(string(c.Data), " ")
		if word == "" {
			word = c.Kind.String() + ":" + c.Path
		}
		if c.Deliveries != 1 {
			word += fmt.Sprint("#", c.Deliveries)
		}
		words = append(words, word)
	}
	return words
}

func (p *process) gets(want string) {
	p.t.Helper()
	if got := strings.Join(p.next(), " "); got != want {
		p.t.Fatalf("the subscriber gets %q, want %q", got, want)
	}
}

// drain reads until a page is empty.
func (p *process) drain() (all []string) {
	p.t.Helper()
	for {
		words := p.next()
		if len(words) == 0 {
			return all
		}
		all = append(all, words...)
	}
}

func (p *process) drains(want string) {
	p.t.Helper()
	if got := strings.Join(p.drain(), " "); got != want {
		p.t.Fatalf("the subscriber gets %.500q, want %.500q", got, want)
	}
}

// stopAt acknowledges the changes of the last page before one, and keeps or gives back the rest.
func (p *process) stopAt(index int, working bool) sdk.SubscriptionPage {
	p.t.Helper()
	request := p.request
	request.Unfinished, request.Working = &p.page.Changes[index].At, working
	page, err := p.node.NextChanges(within(p.t), p.by, request)
	if err != nil {
		p.t.Fatal(err)
	}
	return page
}

// another returns a new process of the same subscriber.
func (p *process) another() *process {
	other := *p
	other.request.Ack = ""
	return &other
}

func (p *process) manage(command sdk.SubscriptionCommand) []sdk.Subscription {
	p.t.Helper()
	list, err := p.node.ManageSubscriptions(within(p.t), p.by, command)
	if err != nil {
		p.t.Fatal(err)
	}
	return list
}

func (p *process) described() sdk.Subscription {
	p.t.Helper()
	return p.manage(sdk.SubscriptionCommand{Do: sdk.ListSubscriptions, Name: p.request.Name})[0]
}

// subscribeToRed returns a process of ruby that has read all changes of her node /apps/red/tea.
func subscribeToRed(w *teams) *process {
	w.t.Helper()
	w.root.must(create("/apps/red/tea", "first"))
	p := newProcess(w.t, w.node, w.login("ruby"), "/apps/red/tea")
	p.drains("gap first")
	return p
}

func (w *teams) setTea(values ...string) {
	w.t.Helper()
	for _, value := range values {
		w.root.must(set("/apps/red/tea", value))
	}
}

func TestSubscriberResumesAtItsOffset(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		p := subscribeToRed(w)
		w.setTea("a", "b", "c")
		p.request.Max = 2
		p.gets("a b")
		acknowledgesAB := p.request
		p.gets("c")
		p.request = acknowledgesAB
		p.gets("c") // the reply was lost, so it is no second delivery
		p.gets("")

		w.setTea("d")
		w.restart()
		p.another().drains("d")
	})
}

func TestWaitingSubscriberGetsAChangeAtOnceAndWritesNothingMeanwhile(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		p := newProcess(t, w.node, w.login("ruby"), "/")
		p.drain()
		w.root.must(create("/apps/blue/busy", ""))
		p.request.Wait = sdk.MaxSubscriptionWait
		got := make(chan []string)
		go func() { got <- p.next() }()

		synctest.Wait()
		before := w.node.log.Status().CommitIndex
		for range 10 {
			w.root.must(set("/apps/blue/busy", "of another team"))
			time.Sleep(time.Second)
		}
		if entries := w.node.log.Status().CommitIndex - before; entries != 10 {
			t.Errorf("10 writes of another team have caused %d entries", entries)
		}
		began := time.Now()
		w.root.must(create("/apps/red/tea", "own"))
		if words := <-got; !slices.Equal(words, []string{"own"}) || time.Since(began) > 50*time.Millisecond {
			t.Errorf("it gets %q after %v", words, time.Since(began))
		}
	})
}

func TestStalledProcessLearnsOfATakeover(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		slow := subscribeToRed(w)
		w.setTea("10")
		slow.gets("10")
		w.setTea("20")
		other := slow.another()
		for range 8 { // it keeps the change while it says that it works
			slow.stopAt(0, true)
			other.gets("")
		}
		time.Sleep(sdk.SubscriptionTimeout)
		other.drains("10#2 20")

		slow.gets("gap")
		if !slow.page.Outdated {
			t.Error("the reply does not say that the process is outdated")
		}
		w.setTea("30")
		other.gets("") // not while the other process reads its nodes again
		slow.drains("30")
	})
}

func TestGapComesAfterTheLateWorkOfAStalledProcess(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		slow := subscribeToRed(w)
		w.setTea("10")
		slow.gets("10")
		time.Sleep(sdk.SubscriptionTimeout + time.Second)
		other := slow.another()
		other.drains("10#2")
		for attempt := range 8 { // its handler still runs
			other.gets("")
			if !slow.stopAt(0, true).Outdated {
				t.Errorf("attempt %d lets the process continue with its page", attempt+1)
			}
		}
		slow.drains("gap")
	})
}

// A process gives up on a distant member, and repeats its request at the leader, which has a further change. The record of
// the first attempt then enters the log behind that of the second.
func TestLateRecordOfAnEarlierAttemptReturnsNoChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		writer := openClient(t, c.nodes[leader], sdk.Login{})
		p := newProcess(t, c.nodes[leader], nil, "/tea")
		p.drains("gap")
		c.setDistance(followers[0], 50*time.Millisecond)
		writer.must(create("/tea", "a"))
		time.Sleep(time.Second)
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.nodes[followers[0]].NextChanges(impatient, p.by, p.request); err == nil {
			t.Fatal("the distant member answers at once")
		}
		writer.must(set("/tea", "b"))
		p.gets("a b")
		time.Sleep(time.Second)
		p.drains("")
	})
}

func TestChangeThatAlwaysFailsCanBeSkipped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		p := subscribeToRed(w)
		w.setTea("good", "poison", "later")
		for _, want := range []string{"good poison later", "good#2 poison#2 later#2", "good#3 poison#3 later#3"} {
			p = p.another()
			p.gets(want)
			time.Sleep(sdk.SubscriptionTimeout + time.Second) // it has crashed
		}
		p = p.another()
		p.gets("good#4")
		p.gets("poison#4")
		p.stopAt(0, false)

		time.Sleep(3 * time.Minute)
		s := p.described()
		if s.Deliveries != 4 || s.Unacked != 2 || s.State != sdk.SubscriptionLagging {
			t.Errorf("the list has %+v", s)
		}
		if skipped := p.manage(sdk.SubscriptionCommand{Do: sdk.SkipChange, ID: s.ID}); skipped[0].OldestPath != "/apps/red/tea" {
			t.Errorf("it has skipped %+v", skipped)
		}
		p.another().drains("gap later#4")
	})
}

func TestChangesAfterAFailedChangeDoNotCountAsDelivered(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		p := subscribeToRed(w)
		w.setTea("a", "b", "c")
		p.gets("a b c")
		p.stopAt(1, false)
		p = p.another()
		p.gets("b#2 c")

		p.request.Undelivered = true
		if err := p.try(); err != nil {
			t.Fatal(err)
		}
		p.request.Undelivered = false
		p.another().gets("b#2 c")
	})
}

func TestOperatorMovesAnOffset(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		p := subscribeToRed(w)
		w.setTea("a")
		b := w.root.must(set("/apps/red/tea", "b")).Zxid
		time.Sleep(time.Minute)
		noon := time.Now().Add(-time.Second).UnixMilli()
		w.setTea("c")
		p.drains("a b c")

		id := p.described().ID
		p.manage(sdk.SubscriptionCommand{Do: sdk.SeekSubscription, ID: id, Zxid: b})
		p.drains("gap b c")
		p.manage(sdk.SubscriptionCommand{Do: sdk.SeekSubscription, ID: id, Time: noon})
		p.drains("gap c")
		moved := p.manage(sdk.SubscriptionCommand{Do: sdk.SeekSubscription, ID: id, Zxid: b + 1000})[0]
		if want := w.node.store.Zxid() + 1; moved.Offset.Zxid != want {
			t.Errorf("a zxid in the future gives the offset %d, want %d", moved.Offset.Zxid, want)
		}
		p.drains("gap")
		p.manage(sdk.SubscriptionCommand{Do: sdk.RemoveSubscription, ID: id})
		p.drains("gap first a b c")
	})
}

func TestOnlyItsManagersSeeASubscription(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.doAs("ruby", access.Request{Do: access.AddAccount, Name: "red.worker", Service: true})
		p := newProcess(t, w.node, w.login("red.worker"), "/apps/red")
		p.gets("gap")
		id := p.described().ID
		limited := w.login("ruby", grantOf("/apps/red", sdk.PermRead))
		for name, c := range map[string]struct {
			who  []sdk.Identity
			sees bool
		}{
			"owner": {w.login("ruby"), true}, "administrator": {w.login("ada"), true}, "another owner": {w.login("bill"), false},
			"limited token": {limited, false}, "no account": {nil, false},
		} {
			by := sdk.Subscriber{Who: c.who}
			list, err := w.node.ManageSubscriptions(within(t), by, sdk.SubscriptionCommand{Do: sdk.ListSubscriptions})
			_, seekErr := w.node.ManageSubscriptions(within(t), by, sdk.SubscriptionCommand{Do: sdk.SeekSubscription, ID: id, All: true})
			if err != nil || len(list) == 1 != c.sees || errors.Is(seekErr, sdk.CodeNoNode) == c.sees {
				t.Errorf("%s: the list is %v, %v, and a seek gives %v", name, list, err, seekErr)
			}
		}

		w.do(access.Request{Do: access.RemoveAccount, Name: "red.worker"})
		if err := p.try(); !errors.Is(err, sdk.ErrRevoked) {
			t.Errorf("the removed account gets %v", err)
		}
		if list := newProcess(t, w.node, w.login("ada")).manage(sdk.SubscriptionCommand{Do: sdk.ListSubscriptions}); len(list) > 0 {
			t.Errorf("its subscription has stayed: %v", list)
		}
	})
}

func TestPoolSharesTheChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		first := subscribeToRed(w)
		first.request.Pool, first.request.Max = true, 1
		second, third := first.another(), first.another()
		w.setTea("a", "b", "c")
		first.gets("a")
		second.gets("b")
		third.gets("c")
		second.gets("")
		third.gets("")
		time.Sleep(sdk.SubscriptionTimeout)
		second.drains("a#2")
		first.gets("") // a pool has no order that the late worker could have broken
	})
}

// Several workers claim their jobs in the same commit, and no job reaches two workers.
func TestPoolIsFasterWithMoreWorkers(t *testing.T) {
	const jobs, workers = 240, 24
	distantStory(t, func(t *testing.T, c *testCluster, timeout time.Duration) {
		writer := openClient(t, c.nodes[0], sdk.Login{Timeout: 10 * timeout})
		writer.must(create("/jobs", "first"))
		first := newProcess(t, c.nodes[0], nil, "/jobs")
		first.drains("gap first")
		var want []string
		for i := range jobs {
			want = append(want, fmt.Sprintf("%03d", i))
			writer.must(set("/jobs", want[i]))
		}

		began := time.Now()
		done := make(chan string, 2*jobs)
		var running sync.WaitGroup
		for i := range workers {
			p := first.another()
			p.node, p.request.Pool, p.request.Max, p.request.Wait = c.nodes[i%3], true, 1, timeout
			running.Go(func() {
				for time.Since(began) < jobs*timeout/10 {
					for _, job := range p.next() {
						done <- job
					}
				}
			})
		}
		time.Sleep(jobs / 2 * timeout / 10) // a commit takes a round trip
		early := len(done)
		running.Wait()
		close(done)
		var got []string
		for job := range done {
			got = append(got, job)
		}
		slices.Sort(got)
		if early < jobs || !slices.Equal(got, want) {
			t.Errorf("the workers have %d jobs after %d round trips, and in the end %q", early, jobs/2, got)
		}
	})
}

func TestOtherPathsTakeOver(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		old := subscribeToRed(w)
		w.setTea("a")
		w.root.must(create("/apps/red/cake", "b"))
		newProcess(t, w.node, old.by.Who, "/apps/red", "/apps/red/cake").drains("gap a b")
		if err := old.try(); !errors.Is(err, sdk.CodeBadArguments) || !strings.Contains(err.Error(), "another process") {
			t.Errorf("the earlier process gets %v", err)
		}
	})
}

func TestSubscriberHasThePresentPermissionsOfItsLogin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(create("/apps/red/tea", "first"))
		w.root.must(create("/apps/blue/coffee", "hidden"))
		w.do(access.Request{Do: access.AddRole, Name: "red.reader", Grants: grantOn("/apps/red", sdk.PermRead)})
		w.do(access.Request{Do: access.AddRole, Name: "red.other", Grants: grantOn("/apps/red/other", sdk.PermRead)})
		w.do(giveRoles("nora", "red.reader"))
		p := newProcess(t, w.node, w.login("nora"), "/apps/red/tea", "/apps/blue")
		p.drains("gap first")
		revoke := access.Request{Do: access.ChangeAccount, Name: "nora", RemoveRoles: []string{"red.reader"}}

		w.do(giveRoles("nora", "red.other"))
		w.do(access.Request{Do: access.AddSpace, Name: "green", Path: "/apps/green"})
		p.by.Who = w.login("nora")
		p.drains("") // it has missed nothing

		w.setTea("unread")
		w.do(revoke)
		p.drains("")
		w.do(giveRoles("nora", "red.reader"))
		w.setTea("later")
		p.drains("gap later")

		w.setTea("before")
		w.do(revoke)
		w.do(giveRoles("nora", "red.reader"))
		w.setTea("after")
		p.drains("before gap after") // a member may have left changes out in between

		w.setTea("secret")
		w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/apps/red/tea", ACL: onlyFor("ruby"), Version: sdk.AnyVersion})
		p.drains("acl:/apps/red/tea")

		w.do(access.Request{Do: access.RemoveSpace, Name: "blue", Force: true})
		p.drains("gap")
	})
}

func onlyFor(account string) []sdk.ACL {
	return []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: account}}}
}

func TestLimitedTokenHasItsOwnSubscription(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(create("/apps/red/tea", "a"))
		w.root.must(create("/apps/red/cake", "b"))
		limit := grantOf("/apps/red/cake", sdk.PermRead)
		newProcess(t, w.node, w.login("ruby", limit), "/apps/red").drains("gap b")
		newProcess(t, w.node, w.login("ruby"), "/apps/red").drains("gap created:/apps/red a b")
		newProcess(t, w.node, w.login("ruby", limit), "/apps/red").drains("") // the next token keeps the offset
	})
}

func TestFrontendsSubscriptionHasNoSpacesAndMarksPrivateData(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		p := newProcess(t, w.node, nil, "/apps", "/news")
		p.drain()
		w.root.must(create("/apps/red/tea", "hidden"))
		w.root.must(create("/news", "open"))
		w.root.must(create("/news/draft", "closed"))
		w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/news/draft", ACL: onlyFor("ruby"), Version: sdk.AnyVersion})
		p.gets("open closed acl:/news/draft")
		if c := p.page.Changes; c[0].Private || !c[1].Private {
			t.Errorf("the marks are wrong: %+v", c)
		}
	})
}

func TestBadRequestsForChangesAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		for cause, spoil := range map[string]func(*sdk.SubscriptionRequest){
			"the name":       func(r *sdk.SubscriptionRequest) { r.Name = "a b" },
			"at least one":   func(r *sdk.SubscriptionRequest) { r.Paths = nil },
			"start with /":   func(r *sdk.SubscriptionRequest) { r.Paths = []string{"shop"} },
			"more than":      func(r *sdk.SubscriptionRequest) { r.Paths = slices.Repeat([]string{"/shop"}, 20_000) },
			"max: 1001":      func(r *sdk.SubscriptionRequest) { r.Max = 1001 },
			"not the ack of": func(r *sdk.SubscriptionRequest) { r.Ack = "1.2.3" },
			"4.-1":           func(r *sdk.SubscriptionRequest) { r.Ack = "1.2.3.4.-1" },
			"is negative":    func(r *sdk.SubscriptionRequest) { r.Start = &sdk.Position{Zxid: 4, Index: -1} },
		} {
			p := newProcess(t, n, nil, "/")
			spoil(&p.request)
			if err := p.try(); !errors.Is(err, sdk.CodeBadArguments) || !strings.Contains(err.Error(), cause) {
				t.Errorf("%s: %v", cause, err)
			}
		}
	})
}
