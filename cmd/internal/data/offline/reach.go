package offline

import (
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// reach finds the end of what belongs to a moment. It returns an error unless the backup proves that it has all changes
// up to that moment: by an entry of the log that is not older.
func (s Source) reach(until Moment) (Reached, error) {
	if s.IsFolder() {
		return reachInFolder(s, until)
	}
	if until.Cluster != "" {
		return Reached{}, fmt.Errorf("--cluster is for a directory or a prefix, and %s is a single backup", s.Name)
	}
	f, err := s.openFile()
	if err != nil {
		return Reached{}, err
	}
	defer f.Close()
	r := &replay{name: s.Name, until: until}
	if err := r.run(f); err != nil {
		return Reached{}, err
	}
	if until != (Moment{}) && !r.covers() {
		return Reached{}, r.errAfterEnd()
	}
	return r.reached, nil
}

// reachInSeries replays the newest base before a moment, and the changes behind it.
func reachInSeries(from Source, until Moment) (Reached, error) {
	dir := from.Name
	s, err := openSeries(from, until)
	if err != nil {
		return Reached{}, err
	}
	defer s.Close()
	r := &replay{name: dir, until: until}
	err = r.run(s)
	var warnings []string
	switch {
	case r.covers() && (err == nil || IsDamage(err) || IsKeyError(err)):
		err = nil // what comes after the moment does not matter
	case err != nil:
	case until == Moment{}:
		warnings, err = s.checkEnd()
	case s.later != Head{} && s.skipped != nil:
		err = s.errSkipped()
	case s.later != Head{}:
		err = fmt.Errorf("%s has a gap at that moment, from %s, to %s", dir, r.end(), describe(s.later.Time, s.later.Zxid))
	default:
		if _, err = s.checkEnd(); err == nil {
			err = r.errAfterEnd()
		}
	}
	if IsDamage(err) && r.reached.Zxid > 0 {
		err = fmt.Errorf("%w; --until %#x restores the last state before that, of %s", err, r.reached.Zxid, r.reached.Time.Format(timeLayout))
	}
	r.reached.base, r.reached.Warnings = s.number, slices.Concat(s.warnings(), warnings, r.reached.Warnings)
	return r.reached, err
}

// replay applies a backup up to a moment.
type replay struct {
	name  string // of the backup
	until Moment

	state   *core.Detached // may have one record more than belongs to the moment
	reached Reached
	latest  int64 // the latest time that the backup has shown, in milliseconds since the Unix epoch
}

// run applies the state of a point, and its entries up to the moment.
func (r *replay) run(p point) error {
	r.state = core.NewDetached()
	defer func() { r.reached.voters = r.state.Voters() }()
	if err := loadSnapshot(p, r.state); err != nil {
		return inFile(r.name, err)
	}
	r.note(p.about().Index, 0)
	if !r.until.has(r.reached.Zxid, r.reached.Time) {
		return errBeforeStart(r.name, r.reached.Time, r.reached.Zxid)
	}
	jumped := false // the entry after the moment is so much later that its clock may have been wrong
	for s, err := range p.entries() {
		if jumped {
			if err != nil || r.warnOfEarlier(s) { // damage after the moment does not matter
				return nil
			}
			continue
		}
		if err != nil {
			return err
		}
		switch more, err := r.apply(s); {
		case err != nil:
			return inFile(r.name, err)
		case !more && r.reached.Time.UnixMilli() == 0: // the log begins with the cluster
			return fmt.Errorf("%s begins after that moment, at %s", r.name, time.UnixMilli(r.latest).UTC().Format(timeLayout))
		case !more && !r.until.Time.IsZero() && time.UnixMilli(r.latest).Sub(r.until.Time) > suspectJump:
			jumped = true
		case !more:
			return nil
		}
	}
	return nil
}

// suspectJump is more than the clocks of two leaders should differ.
const suspectJump = time.Minute

// warnOfEarlier warns if an entry that the replay leaves out has a time before the moment, and reports whether it has. Only
// the operator knows which of the two clocks was right.
func (r *replay) warnOfEarlier(s disk.Stored) bool {
	e, err := s.Entry()
	if err != nil || e.Time == 0 || !r.until.has(0, time.UnixMilli(e.Time)) {
		return false
	}
	r.reached.Warnings = []string{fmt.Sprintf("the cluster's clock reached %s and was then set back to %s: "+
		"the changes since are left out; give --until a zxid to get them",
		time.UnixMilli(r.latest).UTC().Format(timeLayout), time.UnixMilli(e.Time).UTC().Format(timeLayout))}
	return true
}

// apply applies an entry record by record, because a moment can be within it. It reports whether all of it belongs to
// the moment.
func (r *replay) apply(s disk.Stored) (more bool, err error) {
	e, err := s.Entry()
	if err != nil {
		return false, err
	}
	records, clock := splitClock(e.Records)
	if r.latest = max(r.latest, e.Time); !r.until.has(0, time.UnixMilli(e.Time)) {
		return false, nil
	}
	if len(records) == 0 {
		if err := apply(s, r.state); err != nil {
			return false, err
		}
		r.note(s.Index, 0)
	}
	// Syncs do not move the end, so that all members that restore a growing folder of a quiet cluster find the same one.
	changes := countSyncs(records) < len(records)
	for i, record := range records {
		one := e
		one.Records = append([][]byte{record}, clock...)
		if err := r.state.Apply(one); err != nil {
			return false, err
		}
		if r.until.Zxid != 0 && r.state.Zxid() > r.until.Zxid {
			return false, nil
		}
		if changes {
			r.note(s.Index, i+1)
		}
	}
	return true, nil
}

// note moves the end to a record that the state has just applied.
func (r *replay) note(index uint64, records int) {
	r.latest = max(r.latest, r.state.Time())
	r.reached = Reached{Zxid: r.state.Zxid(), Time: time.UnixMilli(r.state.Time()).UTC(), Nodes: r.state.Nodes(), index: index, records: records}
}

// covers reports whether the backup has shown that it lacks no change up to the moment. The newest state is no such moment.
func (r *replay) covers() bool {
	if r.until.Zxid != 0 {
		return r.state.Zxid() >= r.until.Zxid
	}
	return !r.until.Time.IsZero() && r.latest >= r.until.Time.UnixMilli()
}

// end describes the last moment that the backup has shown.
func (r *replay) end() string { return describe(time.UnixMilli(r.latest), r.reached.Zxid) }

func errBeforeStart(name string, at time.Time, zxid int64) error {
	return fmt.Errorf("%s goes back to %s, and not further", name, describe(at, zxid))
}

func (r *replay) errAfterEnd() error {
	return fmt.Errorf("%s ends at %s, before that moment; without --until you get this state", r.name, r.end())
}

// IsIdle reports whether a log entry has only what a cluster without writes adds: syncs, clocks and integrity checks.
func IsIdle(s disk.Stored) bool {
	e, err := s.Entry()
	if err != nil || s.Kind != disk.KindRecords {
		return false
	}
	return !slices.ContainsFunc(e.Records, func(record []byte) bool {
		t, err := txn.Decode(record)
		return err != nil || !isSync(t) && t.Kind != txn.Clock && t.Kind != txn.Compare && t.Kind != txn.Digest
	})
}

func isSync(t txn.Txn) bool { return t.Kind == txn.Write && t.Op.Kind == sdk.OpSync }

// countSyncs counts the records that are syncs, which change nothing.
func countSyncs(records [][]byte) (count int) {
	for _, record := range records {
		if t, err := txn.Decode(record); err == nil && isSync(t) {
			count++
		}
	}
	return count
}
