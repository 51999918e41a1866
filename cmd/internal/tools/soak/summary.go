package soak

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Summary is what came of a run.
type Summary struct {
	Took       time.Duration
	Writes     int64          // acknowledged
	Reads      int64          // answered
	Unknown    int            // writes of registers that got no answer
	Faults     map[string]int // done, by kind
	Gap        time.Duration  // longest time without an acknowledged write while nodes were upgraded and downgraded
	Registers  int            // whose history was checked
	Broken     int            // registers whose history is not linearizable
	Undecided  int            // registers whose check took too long
	Example    string         // one that is broken
	Lost       int            // counters that have lost an acknowledged number
	Backwards  int64          // times that a client saw a counter go back
	Inequality string         // how nodes differ in the end, "" for not at all
	Events     int64          // changes that a NATS consumer had to see; 0 without NATS
	Missed     int64          // of them that it did not see, or not in order
	Repeats    int64          // that it saw again
	Gaps       int64          // that it was told of, after a restore
	Stream     string         // where the NATS stream does not have each of them once and in order, "" for nowhere
	Unread     bool           `json:",omitempty"` // no NATS server has delivered the stream

	Locks  LockSummary
	Leases *LeaseSummary `json:",omitempty"` // nil with the last release

	Survivors  *SurvivorSummary         `json:",omitempty"`
	Plain      *OrderSummary            `json:",omitempty"` // of the plain NATS subscriber; nil without NATS
	Load       *LoadSummary             `json:",omitempty"` // nil without Config.Load
	Whole      *WholeSummary            `json:",omitempty"` // nil without Config.Whole
	Crowd      *CrowdSummary            `json:",omitempty"` // nil without Config.Crowd
	Waits      map[string]time.Duration // longest time without an acknowledged write, by kind of fault; it is not judged
	Previous   *PreviousSummary         // nil unless some nodes kept the last release
	NotChecked []string                 // what the run should have checked and has not, beside Undecided
}

// PreviousSummary says how much the nodes took part that kept the last release.
type PreviousSummary struct {
	Nodes  []string
	Faults int // made at these nodes
	Led    int // faults that began while one of them led
}

// count notes a fault. It does nothing if p is nil.
func (p *PreviousSummary) count(atOne, oneLeads bool) {
	if p != nil && atOne {
		p.Faults++
	}
	if p != nil && oneLeads {
		p.Led++
	}
}

// Good reports whether every check was made and has passed.
func (s *Summary) Good() bool { return s.Err() == nil }

// Err says why the run is not good. It returns ErrNotChecked only if no check has failed.
func (s *Summary) Err() error {
	switch {
	case s.Broken > 0 || s.Lost > 0 || s.Backwards > 0 || s.Inequality != "" || s.Missed > 0 || s.Stream != "", s.Load != nil && s.Load.Missed > 0:
		return ErrLost
	case len(s.Locks.Overlaps) > 0 || len(s.Locks.Unfenced) > 0, s.Survivors != nil && len(s.Survivors.Wrong) > 0:
		return ErrLockHeldTwice
	case s.Leases != nil && len(s.Leases.Early)+len(s.Leases.Broken) > 0:
		return ErrLease
	case !s.lostData() && s.Faults[largestDelete.label()] == 0 && (s.Gaps > 0 || s.Load != nil && s.Load.Gaps > 0 || s.hasTeamGaps()):
		return ErrGap
	case !s.lostData() && (s.Plain.wentBack() || s.Load != nil && s.Load.Ordered.wentBack()):
		return ErrWentBack
	case s.Whole.err() != nil:
		return s.Whole.err()
	case s.Undecided > 0 || len(s.NotChecked) > 0:
		return ErrNotChecked
	}
	return nil
}

// lostData reports whether a fault has taken data from the cluster or from NATS. Only that excuses gaps and repeats.
func (s *Summary) lostData() bool {
	return slices.ContainsFunc(slices.Concat(restores, damageFaults, []fault{fullDisk, restoreTwice}), func(f fault) bool { return s.Faults[f.label()] > 0 })
}

// wentBack reports whether a subscriber has seen zxids go back. O may be nil.
func (o *OrderSummary) wentBack() bool { return o != nil && o.Back > 0 }

// print writes a line of the summary, unless o is nil.
func (o *OrderSummary) print(out *strings.Builder, name, who string) {
	if o == nil {
		return
	}
	fmt.Fprintf(out, "%-13s %d of %d changes reached %s again or out of order\n", name, o.Back, o.Messages, who)
	if o.Example != "" {
		printFindings(out, []string{o.Example})
	}
}

// The errors of Summary.Err.
var (
	ErrLost          = errors.New("writes were lost or reordered")
	ErrLockHeldTwice = errors.New("two clients held a lock at once")
	ErrLease         = errors.New("a lease ended before its time, or without its nodes")
	ErrGap           = errors.New("the NATS stream has a gap although no data was lost")
	ErrWentBack      = errors.New("a NATS subscriber has seen zxids go back")
	ErrNotChecked    = errors.New("not everything was checked")
)

// String is the summary as text.
func (s *Summary) String() string {
	var out strings.Builder
	total := 0
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(s.Faults)) {
		total += s.Faults[kind]
		kinds = append(kinds, fmt.Sprintf("%s %d", kind, s.Faults[kind]))
	}
	fmt.Fprintf(&out, "operations    %d writes acknowledged, %d writes without an answer, %d reads, in %v\n",
		s.Writes, s.Unknown, s.Reads, s.Took.Round(time.Second))
	fmt.Fprintf(&out, "faults        %d (%s)\n", total, cmp.Or(strings.Join(kinds, ", "), "none"))
	if s.Previous != nil {
		fmt.Fprintf(&out, "previous      %s kept the last release, had %d of the faults, and led when %d began\n",
			strings.Join(s.Previous.Nodes, ", "), s.Previous.Faults, s.Previous.Led)
	}
	if len(s.Waits) > 0 {
		kind := slices.MaxFunc(slices.Sorted(maps.Keys(s.Waits)), func(a, b string) int { return cmp.Compare(s.Waits[a], s.Waits[b]) })
		fmt.Fprintf(&out, "longest wait  %v without an acknowledged write, during %s\n", s.Waits[kind].Round(time.Millisecond), kind)
	}
	if s.Gap > 0 {
		fmt.Fprintf(&out, "upgrade       %v at most without an acknowledged write, while all nodes were upgraded and downgraded\n", s.Gap.Round(time.Millisecond))
	}
	fmt.Fprintf(&out, "lost          %d nodes lost an acknowledged write\n", s.Lost)
	fmt.Fprintf(&out, "order         %d reads returned older data than an earlier read of the same client\n", s.Backwards)
	fmt.Fprintf(&out, "linearizable  %d of %d nodes that several clients used", s.Registers-s.Broken-s.Undecided, s.Registers)
	if s.Undecided > 0 {
		fmt.Fprintf(&out, ", %d not checked in time", s.Undecided)
	}
	if s.Broken > 0 {
		fmt.Fprintf(&out, ", %d not linearizable, such as %s", s.Broken, s.Example)
	}
	out.WriteByte('\n')
	s.Locks.print(&out)
	if s.Leases != nil {
		fmt.Fprintf(&out, "shared lock   %d of these holders took one lock in turn, %d over HTTP and %d with a ZooKeeper session\n",
			s.Locks.Shared, s.Locks.HTTP, s.Locks.Shared-s.Locks.HTTP)
		s.Leases.print(&out)
	}
	s.Survivors.print(&out)
	if s.Events > 0 {
		stream := cmp.Or(s.Stream, "the stream has each once and in order")
		if s.Unread {
			stream = "the stream could not be read"
		}
		fmt.Fprintf(&out, "nats          %d of %d changes missed by a consumer, %d seen again, %d gaps told; %s\n",
			s.Missed, s.Events, s.Repeats, s.Gaps, stream)
	}
	s.Plain.print(&out, "plain", "a plain subscriber")
	if l := s.Load; l != nil {
		l.Ordered.print(&out, "ordered", "an ordered consumer")
		fmt.Fprintf(&out, "late          %d writes were acknowledged before the first NATS client\n", l.Late)
		fmt.Fprintf(&out, "load          %d of %d acknowledged writes missed by the consumers, %d gaps told with %d writes in them\n",
			l.Missed, l.Writes, l.Gaps, l.InGaps)
		if l.Example != "" {
			fmt.Fprintf(&out, "                %s\n", l.Example)
		}
	}
	if s.Whole != nil {
		fmt.Fprintf(&out, "etcd lock     %d of the holders used etcd's Lock service, and sent each request twice\n", s.Locks.Etcd)
		s.Whole.print(&out)
	}
	if s.Crowd != nil {
		fmt.Fprintf(&out, "crowd         %d sessions made %.0f writes a second\n", s.Crowd.Sessions, s.Crowd.WriteRate)
	}
	if s.Inequality != "" {
		fmt.Fprintf(&out, "data          %s\n", s.Inequality)
	}
	for _, what := range s.NotChecked {
		fmt.Fprintf(&out, "not checked   %s\n", what)
	}
	return out.String()
}

// printFindings writes the first findings of a check.
func printFindings(out *strings.Builder, findings []string) {
	for _, text := range findings[:min(len(findings), 5)] {
		fmt.Fprintf(out, "                %s\n", text)
	}
}

// print writes the lines of the summary, with the first findings of each kind.
func (l *LockSummary) print(out *strings.Builder) {
	fmt.Fprintf(out, "locks         %d of %d holders still believed in their lock when another one had it\n", len(l.Overlaps), l.Holds)
	printFindings(out, l.Overlaps)
	fmt.Fprintf(out, "fencing       %d of %d holders had a token or a write out of order\n", len(l.Unfenced), l.Holds)
	printFindings(out, l.Unfenced)
}
