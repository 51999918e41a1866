package disk

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/cluster"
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

// checkCopy refuses to repair the meta store from its copy if an earlier release has written to the log since. The copy
// may lack its votes then.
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
