//go:build slow && linux

package owners

import (
	"cmp"
	"context"
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// hang bounds each wait. It is below the minute for which an HTTP request waits in a queue.
const hang = 30 * time.Second

// The default is the least memory that limits.md allows for teams with streams of their own.
var togetherMiB = flag.Int64("together", 512, "MiB of the member from which one team takes all resources together")

// story says how a team takes a resource.
type story struct {
	resource usage.Resource
	also     usage.Resource // grows too, but the limit of the first comes earlier
	flags    []string       // of the server
	memory   int64          // its limit, if the usual one is too low to reach that of the resource

	prepare func(*team)                             // runs for both teams; may be nil
	take    func(*team, context.Context, int) error // takes one more, and keeps it after the context has ended
	tries   int                                     // more than the limit allows
	atOnce  int                                     // 0: 8

	end   ending
	owner string      // of the use, if it is not the team
	named string      // in the refusal, if it is not the owner
	after func(*team) // checks that the quiet team has lost nothing; nil: it takes one more
	alone bool        // its settings would keep other stories from reaching their limits
}

// ending says what happens at a limit.
type ending int

const (
	refused ending = iota // the answer names the owner
	closed                // the protocol has no text for the refusal
	yields                // the oldest gives way, or the request waits; none fails
	passes                // requests may wait or fail, and the use falls again by itself
)

func TestNoTeamStopsAnother(t *testing.T) {
	grove := program.Grove(t)
	limits := readFile(t, "../../../grove/manual/limits.md")
	for _, resource := range declaredResources(t) {
		if !hasStory(resource) {
			t.Errorf("the resource %s has no story", resource)
		}
		if !strings.Contains(limits, "`"+string(resource)+"`") {
			t.Errorf("limits.md lacks the resource %s", resource)
		}
	}
	for _, s := range stories {
		t.Run(string(s.resource), func(t *testing.T) { s.tell(startMember(t, grove, cmp.Or(s.memory, memoryLimit), s.flags)) })
	}
	t.Run("together", func(t *testing.T) { takeEverything(startMember(t, grove, *togetherMiB<<20, nil)) })
}

func hasStory(resource usage.Resource) bool {
	return slices.ContainsFunc(stories, func(s story) bool { return s.resource == resource || s.also == resource })
}

func declaredResources(t *testing.T) (all []usage.Resource) {
	source := readFile(t, "../../../../sdk/shared/usage/resources.go")
	for _, found := range regexp.MustCompile(`Resource += "(\w+)"`).FindAllStringSubmatch(source, -1) {
		all = append(all, usage.Resource(found[1]))
	}
	if len(all) < len(stories) {
		t.Errorf("the source declares only %v", all)
	}
	return all
}

// tell lets one team take all of the resource, and checks what the other team and the operator see.
func (s story) tell(m *member) {
	t, greedy, quiet := m.t, m.addTeam("greedy"), m.addTeam("quiet")
	owner := cmp.Or(s.owner, greedy.name)
	s.prepareFor(greedy, quiet)
	defer repeat(20*time.Millisecond, quiet.work)()
	var listed sync.Map // the resources of which the owner has had some
	defer repeat(50*time.Millisecond, func() bool { return m.noteUses(owner, &listed) })()

	taken, err := s.takeAll(greedy)
	t.Logf("%d taken, then: %.300v", taken, err)
	switch {
	case taken == 0, s.end == yields && err != nil:
		t.Fatal("the team does not get what it may have")
	case s.end == closed && err == nil, s.end == refused && (err == nil || !strings.Contains(err.Error(), cmp.Or(s.named, owner))):
		t.Error("no refusal ends the story, or it does not name the owner")
	}
	for _, resource := range []usage.Resource{s.resource, cmp.Or(s.also, s.resource)} {
		eventually(t, func() (string, bool) {
			_, found := listed.Load(resource)
			return "the list of uses lacks " + string(resource), found
		})
	}
	if s.resource == usage.ConnectedSessions { // the limit rises when the member frees memory, so the team keeps connecting
		defer repeat(time.Second, func() bool { _, err := s.takeAll(greedy); return err != nil })()
	}
	if s.end != passes {
		m.expectWarning(s.resource, owner)
	}
	s.check(quiet)
	for _, url := range []string{m.api("uses"), m.api("doctor"), "http://" + m.Admin + "/metrics"} {
		if page := quiet.page(url); strings.Contains(page, owner) {
			t.Errorf("%s names the other team", url)
		}
	}
}

// takeEverything lets one team take all of one resource after the other, and keep it.
func takeEverything(m *member) {
	greedy, quiet := m.addTeam("greedy"), m.addTeam("quiet")
	together := slices.DeleteFunc(slices.Clone(stories), func(s story) bool { return s.alone || s.flags != nil })
	for _, s := range together {
		s.prepareFor(greedy, quiet)
	}
	defer repeat(20*time.Millisecond, quiet.work)()
	for _, s := range together {
		taken, err := s.takeAll(greedy)
		m.t.Logf("%s: %d taken, at most %d MiB so far, then: %.300v", s.resource, taken, m.peak.Load()>>20, err)
		s.check(quiet)
	}
}

func (s story) prepareFor(teams ...*team) {
	for _, team := range teams {
		if s.prepare != nil {
			s.prepare(team)
		}
	}
}

// takeAll returns how many tries have succeeded, and the first error. That error ends the tries, unless the use passes.
func (s story) takeAll(by *team) (int64, error) {
	var taken atomic.Int64
	tries, going := errgroup.WithContext(by.t.Context())
	tries.SetLimit(cmp.Or(s.atOnce, 8))
	for i := 1; i <= s.tries && by.Pid() != 0 && (going.Err() == nil || s.end == passes); i++ {
		tries.Go(func() error {
			err := s.takeOne(by, i)
			if err == nil {
				taken.Add(1)
			}
			return err
		})
	}
	err := tries.Wait()
	return taken.Load(), err
}

func (s story) takeOne(by *team, i int) error {
	ctx, cancel := context.WithTimeout(by.t.Context(), hang)
	defer cancel()
	return s.take(by, ctx, i)
}

// check fails the test unless the quiet team still gets its part of the resource.
func (s story) check(quiet *team) {
	if s.after != nil {
		s.after(quiet)
		return
	}
	err := s.takeOne(quiet, 0)
	if err != nil {
		quiet.t.Fatalf("the quiet team gets no %s: %v", s.resource, err)
	}
}

// repeat calls step in a goroutine, until it returns false or the caller calls stop.
func repeat(pause time.Duration, step func() bool) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for going := true; going; {
			going = step() && sleep.For(ctx, pause)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// eventually waits until look reports true, and otherwise fails the test with its text.
func eventually(t *testing.T, look func() (string, bool)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*hang) // a member counts consumers only twice a minute
	defer cancel()
	for text, ok := look(); !ok; text, ok = look() {
		if !sleep.For(ctx, 200*time.Millisecond) {
			t.Fatal(text)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}
