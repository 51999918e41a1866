package disk

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// survey says what is intact in a data folder, and whether that is all which the node had. Making it changes nothing.
type survey struct {
	snapshot  listed   // the newest intact one; without one, the zero value
	damaged   []listed // the snapshots that are known to be damaged
	runs      []run    // of the log, ascending
	kept      run      // the run that continues the snapshot; without one, the zero value
	logDamage error    // the first damage in the log; nil: none
	tail      logFile  // the last file

	logEnd position // of the log before the damage, as had
	had    position // the node had entries up to here. The index is unknownIndex if only the term is known
	loss   error    // why it no longer has all of them; nil: it has

	unchecked map[uint64][entrysum.Size]byte // for the entries of earlier releases, which have no checksum of their own
}

// unknownIndex stands for the end of a log that may have had any entry of its term.
const unknownIndex = math.MaxUint64

// run is a part of the log without a gap.
type run struct {
	first   uint64
	last    position
	members []cluster.Member // of its last member list; nil: it has none
}

// takeSurvey reads the whole log, and the snapshots up to the first intact one.
func takeSurvey(c *checker, snapshots *snapshotFolder) (*survey, error) {
	s := &survey{unchecked: make(map[uint64][entrysum.Size]byte)}
	if err := errors.Join(s.readSnapshots(snapshots), s.readLog(c, snapshots.encryption)); err != nil {
		return nil, err
	}
	base := s.snapshot.last
	if s.logEnd = s.had; s.had.term < base.term { // the snapshot has replaced this log
		s.had = base
	}
	for _, r := range s.runs {
		if r.first <= base.index+1 && !r.last.before(base) && r.last.index >= base.index {
			s.kept = r
		}
	}
	if len(s.runs) == 0 {
		emptiedAt, err := c.meta.GetStable(keyEmptiedAt)
		if err != nil {
			return nil, err
		}
		s.had = later(s.had, decodePosition(emptiedAt))
	}
	var cause error
	for _, d := range s.damaged {
		if base.before(d.last) {
			s.had, cause = later(s.had, d.last), cmp.Or(cause, d.damage)
		}
	}
	if has := max(base.index, s.kept.last.index); has < s.had.index {
		s.loss = fmt.Errorf("%w; the intact data end with entry %d", s.causeOfLoss(cause, snapshots.dir), has)
	}
	return s, nil
}

func (s *survey) causeOfLoss(ofSnapshot error, snapshots string) error {
	switch {
	case ofSnapshot != nil && s.logDamage != nil:
		return fmt.Errorf("%w; %w", ofSnapshot, s.logDamage)
	case ofSnapshot != nil || s.logDamage != nil:
		return cmp.Or(ofSnapshot, s.logDamage)
	case len(s.runs) > 0:
		return damagef("the log begins with entry %d, and %s lacks the snapshot with the entries before it", s.runs[0].first, snapshots)
	}
	return damagef("%s lacks the snapshot up to entry %d", snapshots, s.had.index)
}

func (s *survey) readSnapshots(f *snapshotFolder) error {
	list, err := f.list()
	for _, l := range list {
		if l.damage == nil && s.snapshot.meta == nil {
			l.damage = f.check(l.id, nil)
		}
		switch {
		case errors.Is(l.damage, ErrDamaged):
			s.damaged = append(s.damaged, l)
		case l.damage != nil:
			return fmt.Errorf("snapshots: %w", l.damage)
		case s.snapshot.meta == nil:
			s.snapshot = l
		}
	}
	return err
}

// readLog finds the runs, and where the log ended.
func (s *survey) readLog(c *checker, e *encryption) (err error) {
	var lastIndex uint64
	for _, info := range c.state.Segments {
		if s.tail, err = c.read(info); err != nil {
			return err
		}
		s.logDamage, lastIndex = cmp.Or(s.logDamage, s.tail.damage), max(lastIndex, c.lastIndex(info))
		for entry := range s.tail.entries() {
			s.add(entry, e)
		}
	}
	if len(s.runs) > 0 {
		s.had = s.runs[len(s.runs)-1].last
	}
	switch cut := s.tail.cut && s.tail.info.SealTime.IsZero(); {
	case !cut && (s.logDamage == nil || s.had.index >= lastIndex):
	case !cut && c.end.index == lastIndex:
		s.had = c.end.position
	default:
		term, err := readNumber(c.meta, keyCurrentTerm)
		s.had = position{term, unknownIndex}
		return err
	}
	return nil
}

func (s *survey) add(entry *raft.Log, e *encryption) {
	if n := len(s.runs); n == 0 || s.runs[n-1].last.index+1 != entry.Index {
		s.runs = append(s.runs, run{first: entry.Index})
	}
	r := &s.runs[len(s.runs)-1]
	r.last = position{entry.Term, entry.Index}
	if len(entry.Extensions) == 0 {
		s.unchecked[entry.Index] = entrysum.Of(entry, entrysum.Plain)
	}
	if entry.Type == raft.LogConfiguration && entry.Index > s.snapshot.last.index && e.decrypt(entry) == nil {
		r.members, _ = storedOf(entry).Members() // raft reports a list that it cannot read
	}
}

// membersUpTo returns the newest member list of the snapshot and of some runs; nil if there is none.
func (s *survey) membersUpTo(runs ...run) (members []cluster.Member) {
	if s.snapshot.meta != nil {
		members = cluster.Members(s.snapshot.meta.Configuration)
	}
	for _, r := range runs {
		if r.members != nil {
			members = r.members
		}
	}
	return members
}

// knownMembers returns the newest member list that can be read, also in a damaged snapshot; nil if there is none.
func (s *survey) knownMembers() []cluster.Member {
	members := s.membersUpTo(s.runs...)
	for _, d := range s.damaged {
		if members == nil && d.meta != nil {
			members = cluster.Members(d.meta.Configuration)
		}
	}
	return members
}
