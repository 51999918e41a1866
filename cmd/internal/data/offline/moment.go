package offline

import (
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/txn"
)

// Moment is a state that a backup can bring back. The zero value is the newest.
type Moment struct {
	Zxid int64     // the last transaction that counts; 0: all
	Time time.Time // likewise, by the clock of the leader

	Cluster string // the name of a Cluster in a folder of 'grove backup follow'; "": the one that ran at that moment
}

// has reports whether a state is not newer than the moment.
func (m Moment) has(zxid int64, at time.Time) bool {
	return (m.Zxid == 0 || zxid <= m.Zxid) && (m.Time.IsZero() || !at.After(m.Time))
}

// timeLayout has milliseconds, as the log has, so that --until accepts every time that a command prints.
const timeLayout = "2006-01-02T15:04:05.000Z07:00"

// describe names a state by its time and its zxid.
func describe(at time.Time, zxid int64) string {
	return fmt.Sprintf("%s, zxid %#x", at.UTC().Format(timeLayout), zxid)
}

// Reached is the state of a backup at a moment.
type Reached struct {
	Zxid     int64     `json:"zxid"`
	Time     time.Time `json:"time"` // of the last entry of the log
	Nodes    int64     `json:"nodes"`
	Warnings []string  `json:"warnings,omitempty"` // about damage in the backup

	FromEncrypted bool `json:"-"` // as in Head; only StateAt sets it

	voters []cluster.Member // of the old cluster

	base    int    // number of the base in a series; 0 for a file
	index   uint64 // of the last entry that counts
	records int    // of this entry that count, without its clock
}

// StateAt reads the state that a backup has at a moment.
func (s Source) StateAt(until Moment) (state *core.Detached, reached Reached, err error) {
	if reached, err = s.reach(until); err != nil {
		return nil, reached, err
	}
	p, _, err := s.openUntil(&reached)
	if err != nil {
		return nil, reached, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	state, reached.FromEncrypted = core.NewDetached(), p.about().FromEncrypted
	return state, reached, load(p, state)
}

// openUntil opens a backup so that it ends where reach has ended; with nil, a whole file. It also returns the checksum.
func (s Source) openUntil(end *Reached) (p point, sum string, err error) {
	first := s
	if end != nil && end.base > 0 {
		first = s.base(end.base)
	}
	f, err := first.openFile()
	switch {
	case err != nil:
		return nil, "", err
	case end == nil:
		return f, f.sum, nil
	case end.base > 0:
		return ending{&series{file: f, store: s.Store, dir: s.Name, keys: s.Keys, number: end.base}, end}, f.sum, nil
	}
	return ending{f, end}, f.sum, nil
}

// ending is a point that ends with the moment that was reached.
type ending struct {
	point
	end *Reached
}

func (e ending) entries() iter.Seq2[disk.Stored, error] { return entriesUntil(e.point, e.end) }

// splitClock splits the records of an entry from the clock at their end, if there is one.
func splitClock(records [][]byte) (rest, clock [][]byte) {
	if last := len(records) - 1; last >= 0 {
		if t, err := txn.Decode(records[last]); err == nil && t.Kind == txn.Clock {
			return records[:last], records[last:]
		}
	}
	return records, nil
}

// entriesUntil are the entries of a point up to the moment that was reached.
func entriesUntil(p point, end *Reached) iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		if end.index == p.about().Index {
			return
		}
		for s, err := range p.entries() {
			if err == nil && s.Index == end.index && end.records > 0 {
				s, err = cut(s, end.records)
			}
			if !yield(s, err) || err != nil || s.Index == end.index {
				return
			}
		}
		yield(disk.Stored{}, errors.New("files of the backup were deleted meanwhile: try again"))
	}
}

// cut keeps the first records of an entry, and its clock.
func cut(s disk.Stored, count int) (disk.Stored, error) {
	e, err := s.Entry()
	if err != nil {
		return s, err
	}
	records, clock := splitClock(e.Records)
	if count == len(records) {
		return s, nil
	}
	s.Data = batch.New(len(s.Data), s.Term)
	for _, record := range append(records[:count:count], clock...) {
		s.Data = batch.AppendRecord(s.Data, record)
	}
	batch.SetTime(s.Data, e.Time)
	return s, nil
}
