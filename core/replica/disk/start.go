package disk

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// start opens a store. It first reads the folder, and refuses it without changing anything. Then it removes what is
// damaged, brings the rest to the present key, and hands the log to raft-wal.
type start struct {
	*Store
	check    checker
	survey   *survey
	filledIn *Remains // replaces the log; nil: no other member has filled its gaps
	rebuilt  bool     // the log has new files
}

func (s *start) run() error {
	defer func() { s.cfg.Accept = nil }() // it holds the whole log
	for _, step := range []func() error{s.read, s.checkCopy, s.decide, s.repairSmallFiles, s.repairData, s.openLog, s.finish} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// read reads the whole folder.
func (s *start) read() (err error) {
	dir := logDir(s.cfg.Dir)
	s.check = checker{vfs: s.deletes.VFS, meta: s.meta, dir: dir, segmentSize: uint32(s.cfg.SegmentSize)}
	if err := s.check.load(); err != nil {
		return err
	}
	if s.encryption, err = readEncryption(s.meta, s.cfg.Cipher, s.cfg.Dir); err != nil {
		return err
	}
	if s.marked, err = s.labels.read(); err != nil {
		return err
	}
	if len(s.check.state.Segments) == 0 && s.marked != 0 {
		return metaStoreDamaged(filepath.Join(dir, metadb.FileName), "it is missing")
	}
	s.snapshots = &snapshotStore{
		snapshotFolder: snapshotFolder{dir: filepath.Join(s.cfg.Dir, snapshotDir), encryption: s.encryption},
		retain:         max(s.cfg.SnapshotRetain, 1), findings: s.findings, deletes: s.deletes,
	}
	if s.survey, err = takeSurvey(&s.check, &s.snapshots.snapshotFolder); err != nil {
		return err
	}
	return s.lost.load(s.meta)
}

// checkCopy refuses to repair the meta store from its copy if the log has got entries without checksums since. Their
// writer has kept no copy, so the copy may lack its votes.
func (s *start) checkCopy() error {
	if s.metaFiles == nil || !s.metaFiles.fromCopy {
		return nil
	}
	_, outdated := s.survey.unchecked[s.survey.logEnd.index]
	outdated = outdated && s.check.end.position != s.survey.logEnd
	files, err := segment.NewFiler(s.check.dir, s.check.vfs).List()
	for id := range files {
		outdated = outdated || id >= s.check.state.NextSegmentID
	}
	term, termErr := readNumber(s.meta, keyCurrentTerm)
	if outdated || s.survey.logEnd.term > term {
		return refusal(damagef("%v, and its copy is outdated", s.metaFiles.damage))
	}
	return errors.Join(err, termErr)
}

// decide returns a Loss if the node has lost entries, unless the caller accepts that.
func (s *start) decide() error {
	found, accept := s.survey, s.cfg.Accept
	if found.loss == nil {
		return nil
	}
	if accept == nil || accept.Cause.Error() != found.loss.Error() {
		id, err := readNumber(s.meta, keyCluster)
		loss := &Loss{Cause: found.loss, Cluster: cluster.ID(id), Members: found.knownMembers(), Term: found.had.term, Index: found.had.index}
		if err == nil {
			loss.Remains, err = s.check.readRemains(found, s.encryption)
		}
		return cmp.Or[error](err, loss)
	}
	if accept.Remains.isWhole() {
		s.filledIn, found.kept = accept.Remains, run{first: accept.Remains.base + 1, last: accept.Remains.end}
		return nil
	}
	found.had = position{accept.Term, accept.Index}
	// Raft makes the only voter of its member list the leader without asking anyone. The list may be outdated now.
	if members := found.membersUpTo(found.kept); len(slices.DeleteFunc(members, func(m cluster.Member) bool { return m.Observer })) < 2 {
		list, err := s.snapshots.list()
		found.kept, found.snapshot, found.damaged = run{}, listed{}, list
		return err
	}
	return nil
}

func (s *start) repairSmallFiles() error {
	if damage := s.check.endDamage; damage != nil {
		s.findings.note(damage)
		s.findings.logger.Warn("the note of the log's end is written again: damage to the last writes may have gone unnoticed", "error", damage)
	}
	if s.metaFiles != nil {
		if err := s.metaFiles.settle(); err != nil {
			return fmt.Errorf("log in %s: %w", s.check.dir, err)
		}
	}
	return errors.Join(s.labels.repair(s.marked), s.snapshots.prepare())
}

// repairData leaves snapshots and a log that are intact, fit together, and have the present key.
func (s *start) repairData() error {
	found := s.survey
	if found.loss != nil && s.filledIn == nil {
		if err := errors.Join(s.lost.raise(found.had), s.meta.SetStable(keyEmptiedAt, nil)); err != nil {
			return err
		}
	}
	for _, step := range []func() error{s.repairLog, s.allowKey, s.repairSnapshots} {
		if err := step(); err != nil {
			return err
		}
	}
	if s.filledIn != nil {
		s.findings.note(found.loss)
		s.findings.logger.Warn("the data folder was damaged: other members have filled the gaps in its log", "error", found.loss)
		return nil
	}
	if found.loss != nil {
		s.findings.note(found.loss)
		s.findings.logger.Error("the data folder is damaged: this node copies the lost entries from the leader", "error", found.loss)
		return nil
	}
	s.findings.repaired(found.logDamage)
	for _, d := range found.damaged {
		s.findings.repaired(d.damage)
	}
	return nil
}

// allowKey notes that the folder needs the present key from now on.
func (s *start) allowKey() error {
	if key := s.encryption.key(); !s.encryption.accepts(key) {
		return s.encryption.setKeys(s.meta, append(s.encryption.keys, key)...)
	}
	return nil
}

func (s *start) repairLog() (err error) {
	found := s.survey
	if len(s.check.state.Segments) == 0 {
		return nil
	}
	if unfinished := len(trimZeros(found.tail.data[found.tail.last.end:])); unfinished > 0 && found.logDamage == nil {
		s.findings.logger.Warn("the log ends with an unfinished write, as after a crash: it is dropped",
			"file", s.check.path(found.tail.info), "at", found.tail.last.end, "bytes", unfinished)
	}
	if found.loss != nil || found.logDamage != nil || !s.encryption.isCurrent() {
		entries := s.check.decrypted(found.kept.first, s.encryption)
		if s.filledIn != nil {
			entries = s.filledIn.needed()
		}
		if err := s.check.rebuild(found.kept, entries, s.encryption, s.allowKey); err != nil {
			return fmt.Errorf("rewrite the log in %s: %w", s.check.dir, err)
		}
		found.unchecked, s.rebuilt = nil, true
		if found.tail, err = s.check.read(s.check.state.Segments[len(s.check.state.Segments)-1]); err != nil {
			return err
		}
	}
	if !found.tail.info.SealTime.IsZero() {
		return nil
	}
	return s.check.repairLast(found.tail)
}

func (s *start) repairSnapshots() error {
	for _, d := range s.survey.damaged {
		if err := s.snapshots.remove(d.id); err != nil {
			return fmt.Errorf("snapshots: %w", err)
		}
	}
	list, err := s.snapshots.list()
	for i, l := range list {
		switch {
		case err != nil, l.meta == nil:
		case l.meta.Key != s.encryption.key():
			if err = s.snapshots.rewrite(l.id); i > 0 && errors.Is(err, ErrDamaged) {
				s.findings.repaired(err)
				err = s.snapshots.remove(l.id)
			}
		case l.meta.Checksum == nil:
			err = s.snapshots.addChecksum(l)
		}
	}
	if err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	s.snapshots.order.note(s.survey.snapshot.last.index)
	return nil
}

// openLog hands the log to raft-wal.
func (s *start) openLog() (err error) {
	dir := s.check.dir
	s.filled = s.check.filled
	s.unchecked.sums = s.survey.unchecked
	s.WAL, err = wal.Open(dir, wal.WithMetaStore(s.meta), wal.WithSegmentFiler(segment.NewFiler(dir, s.deletes)),
		wal.WithSegmentSize(s.cfg.SegmentSize), wal.WithLogger(s.cfg.Logger.Named("wal")))
	if err != nil {
		return fmt.Errorf("log in %s: %w", dir, err)
	}
	if err := s.end.open(s.endOfLog()); err != nil {
		return fmt.Errorf("log: %w", err)
	}
	if err := SyncDir(dir); err != nil { // a crash may have prevented raft-wal from doing it when it made the last file
		return fmt.Errorf("log: %w", err)
	}
	return nil
}

// endOfLog returns the note for the log as repairLog has left it.
func (s *start) endOfLog() logEnd {
	end := s.check.end
	if !slices.ContainsFunc(s.check.state.Segments, func(info types.SegmentInfo) bool { return fileNumber(&info) == end.file }) {
		end = logEnd{}
	}
	for entry := range s.survey.tail.entries() {
		end = logEnd{position: position{entry.Term, entry.Index}, file: fileNumber(&s.survey.tail.info)}
	}
	return end
}

// finish does what needs the open log.
func (s *start) finish() error {
	if err := errors.Join(s.readVote(), s.dropLogBehindSnapshot()); err != nil {
		return err
	}
	if s.rebuilt {
		s.deletes.wait() // the old files have damage, or the earlier key
	}
	if s.cfg.OpenOthers != nil {
		if err := s.cfg.OpenOthers(s.encryption.accepts); err != nil {
			return err
		}
	}
	if !s.encryption.isCurrent() {
		if err := s.encryption.setKeys(s.meta, s.encryption.key()); err != nil {
			return err
		}
		if len(s.check.state.Segments) > 0 { // the folder is not new
			s.findings.logger.Info("the log and the snapshots are rewritten", "key", cmp.Or(s.encryption.key(), "none"))
		}
	}
	return s.noteDurable(later(s.survey.snapshot.last, s.survey.kept.last))
}

// makeLogDir makes the folder of the log, and returns it.
func makeLogDir(dataDir string) (string, error) {
	dir := logDir(dataDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("log: %w", err)
	}
	return dir, nil
}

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

	unchecked map[uint64][entrysum.Size]byte // for the entries that have no checksum of their own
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
