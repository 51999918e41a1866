package soak

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/grove-coordination/grove/sdk"
)

var origin = time.Now()

func second(n int) time.Time { return origin.Add(time.Duration(n) * time.Second) }

// held returns a hold that a client of n1 got in one second, and believed in until another.
func held(token int64, from, to int) *hold {
	return &hold{lock: "/lock", token: token, asked: second(from - 1), got: second(from),
		beliefs: []belief{{from: second(from), to: second(to), node: "n1"}}}
}

func TestHoldsAreChecked(t *testing.T) {
	for name, test := range map[string]struct {
		change             func(first, next *hold)
		overlaps, unfenced int
	}{
		"one after the other":         {change: func(_, _ *hold) {}},
		"the first believes too long": {change: func(h, _ *hold) { h.beliefs[0].to = second(11) }, overlaps: 1},
		"a reply promised too much":   {change: func(h, _ *hold) { h.beliefs[0].promised = second(11) }, overlaps: 1},
		"a release ends the promise":  {change: func(h, _ *hold) { h.beliefs[0].promised, h.released = second(11), second(5) }},
		"a starved client reads late": {change: func(h, _ *hold) { h.beliefs[0].from, h.beliefs[0].to = second(12), second(11) }},
		"another lock":                {change: func(h, _ *hold) { h.beliefs[0].to, h.lock = second(11), "/other" }},
		"a restore lies between":      {change: func(h, next *hold) { h.token, next.era = 300, 1 }},
		"a stale server continues the session": {overlaps: 1,
			change: func(h, _ *hold) { h.beliefs = append(h.beliefs, belief{from: second(30), to: second(31)}) }},
		"the same token twice":    {change: func(h, next *hold) { next.token = h.token }, unfenced: 1},
		"the token goes back":     {change: func(_, next *hold) { next.token = 50 }, unfenced: 1, overlaps: 1},
		"a write after the token": {change: func(h, _ *hold) { h.wrote(sdk.Stat{Mzxid: 201}) }, unfenced: 1},
		"another client writes between": {unfenced: 1,
			change: func(h, _ *hold) { h.wrote(sdk.Stat{Mzxid: 101, Version: 1}); h.wrote(sdk.Stat{Mzxid: 103, Version: 3}) }},
	} {
		first, next := held(100, 1, 5), held(200, 10, 15)
		test.change(first, next)
		got := checkHolds([]*hold{next, first})
		if len(got.Overlaps) != test.overlaps || len(got.Unfenced) != test.unfenced {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func wrote(value string, from, to int64) porcupine.Operation {
	return porcupine.Operation{Input: call{write: true, value: value}, Call: from, Return: to}
}

func read(value string, from, to int64) porcupine.Operation {
	return porcupine.Operation{Input: call{value: value}, Call: from, Return: to}
}

func checkHistory(limit time.Duration, history ...porcupine.Operation) verdict {
	finished := make(chan *register, 1)
	finished <- &register{history: history}
	close(finished)
	return checkRegisters(finished, limit)
}

func TestWritesWithoutAnAnswerMayHappenLaterOrNever(t *testing.T) {
	for name, test := range map[string]struct {
		history []porcupine.Operation
		broken  int
	}{
		"never":              {[]porcupine.Operation{wrote("a", 1, never), read("", 2, 3)}, 0},
		"after a later one":  {[]porcupine.Operation{wrote("a", 1, never), wrote("b", 2, 3), read("b", 4, 5), read("a", 6, 7)}, 0},
		"twice":              {[]porcupine.Operation{wrote("a", 1, never), read("a", 2, 3), wrote("b", 4, 5), read("a", 6, 7)}, 1},
		"before it was sent": {[]porcupine.Operation{read("a", 1, 2), wrote("a", 3, never)}, 1},
	} {
		if v := checkHistory(checkTime, test.history...); v.broken != test.broken || v.undecided != 0 {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

// A lost write is found among 60 writes without an answer. With 60 answered ones at once the check runs out of time, and
// the summary is not good.
func TestACheckThatTimesOutIsNotGood(t *testing.T) {
	history := func(returns int64) []porcupine.Operation {
		ops := []porcupine.Operation{wrote("lost", 3, 4), read("", 5, 6)}
		for i := range 60 {
			ops = append(ops, wrote(strconv.Itoa(i), 1, returns))
		}
		return ops
	}
	if v := checkHistory(checkTime, history(never)...); v.broken != 1 {
		t.Errorf("writes without an answer: %+v", v)
	}
	v := checkHistory(time.Millisecond, history(10)...)
	s := Summary{Registers: v.registers, Broken: v.broken, Undecided: v.undecided}
	if s.Good() || !errors.Is(s.Err(), ErrNotChecked) || !strings.Contains(s.String(), "0 of 1 nodes that several clients used, 1 not checked") {
		t.Errorf("%v:\n%s", s.Err(), s.String())
	}
}

// Every call reaches the check once, and a register with a call under way waits for it.
func TestRegistersAreCheckedInPieces(t *testing.T) {
	r, random := newRegisters(4, 0, new(atomic.Int64)), rand.New(rand.NewPCG(1, 1))
	slowRegister, slowCall := r.next(random)
	const calls = 20 * callsFor
	for range calls - 1 {
		reg, c := r.next(random)
		r.note(reg, porcupine.Operation{Input: c}, nil)
	}
	early := len(r.finished)
	r.note(slowRegister, porcupine.Operation{Input: slowCall}, nil)
	if early < 10 || len(r.finished) != early+1 {
		t.Errorf("%d registers were finished before the slow call, and %d after it", early, len(r.finished))
	}
	r.close()
	total := 0
	for reg := range r.finished {
		total += len(reg.history)
	}
	if total != calls {
		t.Errorf("%d of %d calls reached the check", total, calls)
	}
}

// After its time a run continues with the faults that were asked for and not made, and gives up on one that never works.
func TestScheduleMakesEveryFaultOnce(t *testing.T) {
	asked, err := choose([]string{"hung-log", "kill", "hung-log@leader"}, 3, false)
	if err != nil {
		t.Fatal(err)
	}
	s := schedule{kinds: asked, asked: asked, until: origin, random: rand.New(rand.NewPCG(1, 1)), tried: map[string]int{}, made: map[string]int{}}
	var order []string
	for f, more := s.next(origin); more; f, more = s.next(origin) {
		order = append(order, f.label())
		if f.at != atFollower {
			s.made[f.label()]++
		}
	}
	if got, want := strings.Join(order, ","), "hung-log@leader,"+strings.Repeat("hung-log@follower,", attempts)+"kill -9"; got != want {
		t.Errorf("the faults are %s, want %s", got, want)
	}
	run := newTrial(&cluster{cfg: &Config{asked: asked}})
	run.faults = s.made
	if summary := run.summarize(time.Second, verdict{}); !strings.Contains(summary.String(), "not checked   faults that were not made: hung-log@follower\n") {
		t.Errorf("the summary does not name the missing fault:\n%s", summary.String())
	}
}

func TestBadSettingsAreRefused(t *testing.T) {
	for want, cfg := range map[string]Config{
		`"slow-disk" is not a fault`:           {Faults: []string{"slow-disk"}},
		`"add-member@leader" is not a fault`:   {Faults: []string{"kill@leader", "add-member@leader"}},
		"--crowd needs --whole":                {Crowd: 1},
		"--crowd must be from 0 to 20000":      {Crowd: -1},
		"--write-rate needs --crowd":           {WriteRate: 1},
		"--processors must be from 0.1":        {Processors: 0.01},
		"--gomaxprocs must be from 1":          {GoMaxProcs: -1},
		"no-send needs more nodes than 1":      {Faults: []string{"all", "no-send"}, Nodes: 1},
		"--previous-nodes needs --previous":    {PreviousNodes: 1},
		"--previous-nodes must be from 0 to 3": {PreviousNodes: 4},
	} {
		if err := cfg.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

// A single server has the only copy of the data, so the soak would report its own deletion as lost writes.
func TestOnlyOneOfSeveralServersLosesItsData(t *testing.T) {
	for nodes, want := range map[int]bool{1: false, 2: true, 3: true} {
		kinds := (&cluster{cfg: &Config{NATS: true, Nodes: nodes}}).kinds()
		if got := slices.ContainsFunc(kinds, func(f fault) bool { return f.name == "loss of data" }); got != want {
			t.Errorf("%d servers: the faults include the loss of data: %v", nodes, got)
		}
	}
}
