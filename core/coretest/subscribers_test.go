package coretest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// This file runs on the virtual time of testing/synctest.

// subscription knows what the processes of one name have done, and checks each reply against that.
type subscription struct {
	*subscriberRun
	name, path string
	pool       bool
	processes  int
	stopped    bool // its process starts only after the faults
	dies       bool // a process can end with a page, and a new one follows
	stalls     bool // a process can hang for longer than its claim lasts

	mu        sync.Mutex // guards all below
	handled   map[int]bool
	confirmed map[int]int // the changes whose acknowledgement has got a reply, each with its place in that order from 1
	covered   int         // the last gap makes up for the changes with lower numbers
	complete  int         // the changes with lower numbers are handled or covered, or belong to other paths
	stale     string      // says which late process has overwritten newer results since the last gap
}

// asFrontend names the owner of the subscriptions.
var asFrontend = sdk.Subscriber{Frontend: "simulation"}

// create stores the subscription in a healthy cluster, with its offset after all present changes.
func (s *subscription) create(script *script, r *subscriberRun) {
	s.subscriberRun = r
	s.handled = make(map[int]bool)
	s.confirmed = make(map[int]int)
	start := sdk.PositionAfter(script.insist(sdk.Op{Kind: sdk.OpSync, Path: "/"}).Zxid)
	request := sdk.SubscriptionRequest{Name: s.name, Paths: []string{s.path}, Start: &start}
	script.await("the cluster has stopped: it creates no subscription", func() bool {
		_, err := script.Node(0).NextChanges(script.t.Context(), asFrontend, request)
		return err == nil
	})
}

// numberOf returns the number that the publisher has given a change, or -1.
func numberOf(change *sdk.Delivery) int {
	number, err := strconv.Atoi(strings.TrimSpace(string(change.Data)))
	if err != nil {
		return -1
	}
	return number
}

// confirmations returns the number of confirmed changes.
func (s *subscription) confirmations() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.confirmed)
}

// confirm notes changes whose acknowledgement the cluster has confirmed.
func (s *subscription) confirm(changes []sdk.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range changes {
		if number := numberOf(&changes[i]); s.confirmed[number] == 0 {
			s.confirmed[number] = len(s.confirmed) + 1
		}
	}
}

// wasConfirmed reports whether a change is among a number of first confirmations.
func (s *subscription) wasConfirmed(change *sdk.Delivery, confirmations int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	place := s.confirmed[numberOf(change)]
	return 0 < place && place <= confirmations
}

// check checks the reply to a request that was sent after a number of confirmations.
func (s *subscription) check(page *sdk.SubscriptionPage, confirmations int) {
	// Only a takeover or a loss is a reason for a gap. A pool has no order that a takeover could break.
	if page.Gap && (s.pool || s.processes == 1) {
		s.counts.add(gapsOfLosses, 1)
		if !s.mayLose.Load() {
			s.violates("a needless gap: %s gets one, although the members had all its unread changes", s.name)
		}
	}
	paths, _ := s.publisher.sent()
	before := -1
	for i := range page.Changes {
		change := &page.Changes[i]
		number := numberOf(change)
		switch {
		case number <= before || number >= len(paths) || paths[number] != change.Path || !sdk.Below(change.Path, s.path):
			s.violates("a wrong change: %s gets %.20q at %s after the change %d", s.name, change.Data, change.Path, before)
		case s.wasConfirmed(change, confirmations):
			s.violates("a confirmed change returns: %s gets the change %d, in delivery %d", s.name, number, change.Deliveries)
		}
		before = number
	}
}

// handle notes that a process has handled a change. Outside a pool, no earlier change may be missing.
func (s *subscription) handle(change *sdk.Delivery) {
	s.counts.add(handledChanges, 1)
	if change.Deliveries > 1 {
		s.counts.add(repeatedChanges, 1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	number := numberOf(change)
	s.handled[number] = true
	if s.pool {
		return
	}
	if s.confirmed[number] > 0 {
		s.stale = fmt.Sprintf("has handled the change %d after its confirmation", number)
	}
	if missing := s.firstMissing(); missing < number {
		s.violates("a change is lost without a gap: %s gets the change %d, and lacks %d", s.name, number, missing)
		s.complete = number
	}
}

// handleGap notes that a process has read its nodes again.
func (s *subscription) handleGap() {
	paths, _ := s.publisher.sent()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.covered = len(paths)
	s.stale = ""
}

// firstMissing returns the lowest number of a change that is still due. The caller holds mu.
func (s *subscription) firstMissing() int {
	paths, _ := s.publisher.sent()
	s.complete = max(s.complete, s.covered)
	for s.complete < len(paths) && (s.handled[s.complete] || !sdk.Below(paths[s.complete], s.path)) {
		s.complete++
	}
	return s.complete
}

// outstanding returns an error while the cluster owes the subscription a change or a gap.
func (s *subscription) outstanding() error {
	_, committed := s.publisher.sent()
	s.mu.Lock()
	defer s.mu.Unlock()
	if missing := s.firstMissing(); missing < committed {
		return fmt.Errorf("a change is lost without a gap: %s never gets the change %d of %d", s.name, missing, committed)
	}
	if s.stale != "" {
		return fmt.Errorf("a takeover goes unnoticed: a process of %s %s, and no gap follows", s.name, s.stale)
	}
	return nil
}

// subscriber runs one process of a subscription after the other.
type subscriber struct {
	*subscription
	rand   *rand.Rand
	member int

	page  sdk.SubscriptionPage // the last reply to a request for changes
	done  int                  // the number of its changes that the process has handled
	since time.Time            // the claim on that page lasts for sdk.SubscriptionTimeout from this time on
}

func (p *subscriber) run(ctx context.Context) {
	for ctx.Err() == nil {
		if p.stopped && !p.calm.Load() {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		request := sdk.SubscriptionRequest{Max: []int{1, 5, 100}[p.rand.IntN(3)], Wait: time.Second}
		page, sent, ok := p.ask(ctx, request)
		if !ok {
			return
		}
		p.page = page
		p.done = 0
		p.since = sent
		p.work(ctx)
	}
}

// chance reports true once in so many calls, while the faults last.
func (p *subscriber) chance(in int) bool { return !p.calm.Load() && p.rand.IntN(in) == 0 }

// work handles the page, unless the process dies, gives the rest back, or learns of a takeover.
func (p *subscriber) work(ctx context.Context) {
	if p.page.Gap {
		p.handleGap()
	}
	if len(p.page.Changes) == 0 {
		return
	}
	trouble := p.rand.IntN(len(p.page.Changes)) // the change before which something may happen
	for i := range p.page.Changes {
		if i == trouble && !p.survives(ctx) {
			return
		}
		p.handle(&p.page.Changes[i])
		p.done++
	}
	if !p.calm.Load() {
		time.Sleep(upTo(p.rand, 150*time.Millisecond)) // so that pages have several changes
	}
}

// survives lets something happen before the next change, and reports whether the process continues with its page.
func (p *subscriber) survives(ctx context.Context) bool {
	rest := &p.page.Changes[p.done].At
	renews := p.chance(5)
	if renews && !p.renew(ctx, rest) {
		return false
	}
	switch {
	case p.dies && (p.chance(60) || renews && p.done > 0 && p.chance(4)):
		p.counts.add(killedSubscriber, 1)
		p.page = sdk.SubscriptionPage{}
		p.done = 0
		return false
	case p.dies && p.chance(10):
		p.counts.add(returnedPages, 1)
		p.ask(ctx, sdk.SubscriptionRequest{Unfinished: rest})
		p.page = sdk.SubscriptionPage{}
		p.done = 0
		return false
	case p.stalls && p.chance(15):
		time.Sleep(sdk.SubscriptionTimeout + upTo(p.rand, 2*time.Second))
		return ctx.Err() == nil && (p.chance(2) || p.renew(ctx, rest))
	}
	return true
}

// renew keeps the rest of the page with the process, and reports whether the cluster has agreed.
func (p *subscriber) renew(ctx context.Context, rest *sdk.Position) bool {
	confirmations := p.confirmations()
	reply, sent, ok := p.ask(ctx, sdk.SubscriptionRequest{Unfinished: rest, Working: true})
	if !ok || reply.Outdated {
		p.done = 0 // its acknowledgement counts for nothing
		return false
	}
	if next := &p.page.Changes[p.done]; p.wasConfirmed(next, confirmations) {
		p.violates("a takeover goes unnoticed: a process of %s may keep the change %d, which another has finished", p.name, numberOf(next))
	}
	p.since = sent
	return true
}

// ask repeats a request that acknowledges the handled changes until it gets a reply, or ctx ends. It also returns when the
// first attempt was sent.
func (p *subscriber) ask(ctx context.Context, request sdk.SubscriptionRequest) (page sdk.SubscriptionPage, sent time.Time, ok bool) {
	request.Name = p.name
	request.Paths = []string{p.path}
	request.Pool = p.pool
	request.Ack = p.page.Ack
	sent = time.Now()
	for attempt := 1; ctx.Err() == nil; attempt++ {
		confirmations := p.confirmations()
		page, err := p.try(ctx, request)
		if err != nil {
			p.member = p.rand.IntN(p.cluster.Size())
			time.Sleep(upTo(p.rand, 20*time.Millisecond))
			continue
		}
		// Only the first attempt that arrives learns that its acknowledgement has come too late.
		if page.Outdated {
			p.counts.add(lateProcesses, 1)
		} else if attempt == 1 || time.Since(p.since) < sdk.SubscriptionTimeout {
			p.confirm(p.page.Changes[:p.done])
		}
		p.check(&page, confirmations)
		return page, sent, true
	}
	return page, sent, false
}

var errReplyLost = errors.New("the reply is lost")

// try sends a request to the process's member. Some replies are lost, and the process does not wait long for some others.
func (p *subscriber) try(ctx context.Context, request sdk.SubscriptionRequest) (page sdk.SubscriptionPage, err error) {
	patience := request.Wait + 2*time.Second
	if request.Ack != "" && p.chance(4) {
		patience = upTo(p.rand, 30*time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	n, conn := p.cluster.Node(p.member), &connection{process: p.cluster.processOf(p.member)}
	if n == nil || conn.pass(ctx) != nil {
		return page, errNotRunning
	}
	page, err = n.NextChanges(ctx, asFrontend, request)
	if errors.Is(err, sdk.CodeBadArguments) {
		p.violates("a valid request of %s is refused: %w", p.name, err)
	}
	if conn.pass(ctx) != nil || request.Ack != "" && p.chance(10) {
		return page, errReplyLost
	}
	return page, err
}
