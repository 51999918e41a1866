package soak

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// target says at which node a fault is made.
type target string

const (
	atAny      target = "" // any node, and every second time the leader
	atLeader   target = "@leader"
	atFollower target = "@follower"
)

// durations is a range of times.
type durations struct{ least, most time.Duration }

func (d durations) pick(random *rand.Rand) time.Duration {
	return d.least + time.Duration(random.Int64N(int64(d.most-d.least)+1))
}

// How long the faults last that --every does not decide.
var (
	brief        = durations{time.Second, 3 * time.Second}
	pastSessions = durations{sessionTime + 1500*time.Millisecond, sessionTime + 3*time.Second} // so that sessions can expire
)

// atBoth returns a fault once for the leader and once for a follower.
func atBoth(f fault) []fault {
	leader, follower := f, f
	leader.at, follower.at = atLeader, atFollower
	follower.nodes = max(f.nodes, 2)
	return []fault{leader, follower}
}

// label returns the name of the fault in the output.
func (f fault) label() string { return f.name + string(f.at) }

// word returns the name of the fault for --faults, without its target.
func (f fault) word() string { return strings.Fields(f.name)[0] }

// choosable are the faults that Config.Faults can name.
var choosable = slices.Concat(faults,
	atBoth(fault{name: "long-pause", do: (*cluster).suspend, undo: (*cluster).resume, lasts: pastSessions}),
	diskFaults, damageFaults, linkFaults, silentFaults, memberFaults, wholeFaults)

// aimed are kill, stop and pause with a target. Only their full names choose them.
var aimed = slices.Concat(atBoth(faults[0]), atBoth(faults[1]), atBoth(faults[2]))

// choose returns the faults of the names that a cluster of that size can have. Each name must stand for at least one.
func choose(names []string, nodes int, whole bool) ([]fault, error) {
	var chosen []fault
	for _, name := range names {
		known, possible := false, false
		candidates := choosable
		if strings.Contains(name, "@") {
			candidates = slices.Concat(choosable, aimed)
		}
		for _, f := range candidates {
			if name != "all" && name != f.word() && name != f.word()+string(f.at) {
				continue
			}
			known = true
			if f.whole && !whole && name != "all" {
				return nil, fmt.Errorf("--faults: %s needs --whole", name)
			}
			if f.notWhole && whole && name != "all" {
				return nil, fmt.Errorf("--faults: %s does not work with --whole", name)
			}
			if nodes < f.nodes || f.whole && !whole || f.notWhole && whole {
				continue
			}
			possible = true
			if !slices.ContainsFunc(chosen, func(have fault) bool { return have.label() == f.label() }) {
				chosen = append(chosen, f)
			}
		}
		switch {
		case !known:
			return nil, fmt.Errorf("--faults: %q is not a fault: 'grove soak --help' lists them", name)
		case !possible:
			return nil, fmt.Errorf("--faults: %s needs more nodes than %d", name, nodes)
		}
	}
	return chosen, nil
}

// labelsOf returns the labels of the faults that fit.
func labelsOf(list []fault, fits func(fault) bool) (labels []string) {
	for _, f := range list {
		if fits(f) {
			labels = append(labels, f.label())
		}
	}
	return labels
}

// attempts is how often a run tries a fault that was asked for before it reports it as not made.
const attempts = 3

// schedule decides which fault comes next, and when the run is over.
type schedule struct {
	kinds  []fault
	asked  []fault // must be made once, even if that takes longer than the run should. With these the kinds come in rounds
	until  time.Time
	random *rand.Rand

	round []fault        // what is left of the present round
	tried map[string]int // by label
	made  map[string]int
}

// next returns the next fault, or false when the run is over.
func (s *schedule) next(now time.Time) (fault, bool) {
	over := !now.Before(s.until)
	if len(s.asked) == 0 {
		return s.kinds[s.random.IntN(len(s.kinds))], !over
	}
	if len(s.round) == 0 {
		s.round = slices.Clone(s.kinds)
		s.random.Shuffle(len(s.round), func(i, j int) { s.round[i], s.round[j] = s.round[j], s.round[i] })
	}
	if over {
		s.round = slices.DeleteFunc(slices.Clone(s.asked), func(f fault) bool { return s.made[f.label()] > 0 || s.tried[f.label()] >= attempts })
		if len(s.round) == 0 {
			return fault{}, false
		}
	}
	f := s.round[0]
	s.round = s.round[1:]
	s.tried[f.label()]++
	return f, true
}
