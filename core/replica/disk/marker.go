package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// markerName is a file beside the log that names the cluster whose entries the log has held. Without it, a log that was
// deleted would look like that of a new node. The node would start again under its name, without the entries that it
// acknowledged and without the record of its votes, and the cluster could lose writes.
const markerName = "cluster.id"

// readMarker gives the cluster that the marker in a folder names; 0 when there is no marker.
func readMarker(dir string) (cluster.ID, error) {
	name := filepath.Join(dir, markerName)
	text, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("log: %w", err)
	}
	id, err := strconv.ParseUint(strings.TrimSpace(string(text)), 16, 64)
	if err != nil || id == 0 {
		return 0, fmt.Errorf("%w: %s does not contain the id of a cluster. %s", ErrDamaged, name, RecoveryAdvice)
	}
	return cluster.ID(id), nil
}

// Mark writes the marker for a cluster, unless it exists. Without a log and a snapshot Mark does nothing: there is
// nothing to lose yet.
func (s *Store) Mark(id cluster.ID) error {
	if s.marked == id {
		return nil
	}
	if hasLog, err := s.hasLog(); err != nil || !hasLog {
		return err
	}
	if err := s.labels.mark(id); err != nil {
		return fmt.Errorf("log: %w", err)
	}
	s.marked = id
	return nil
}

// Identity gives the cluster to which the log belongs, 0 for none, and whether the node has a log or a snapshot. It is
// ErrDamaged when that contradicts the marker.
func (s *Store) Identity() (id cluster.ID, hasLog bool, err error) {
	if hasLog, err = s.hasLog(); err != nil {
		return 0, false, err
	}
	if id, err = s.Cluster(); err != nil {
		return 0, false, err
	}
	switch {
	case s.marked == 0 && hasLog && id == 0:
		return 0, false, fmt.Errorf("%w: %s has snapshots, but no log. %s", ErrDamaged, s.cfg.Dir, RecoveryAdvice)
	case s.marked == 0 && hasLog: // a crash came before the marker
		return id, hasLog, s.Mark(id)
	case s.marked != 0 && (!hasLog || id != s.marked):
		return 0, false, fmt.Errorf("%w: %s has no entries of cluster %v, to which this node belongs. %s",
			ErrDamaged, logDir(s.cfg.Dir), s.marked, RecoveryAdvice)
	}
	return id, hasLog, nil
}

func (s *Store) hasLog() (bool, error) {
	last, err := s.LastIndex()
	if err != nil {
		return false, fmt.Errorf("log: %w", err)
	}
	snapshots, err := s.snapshots.list()
	_, _, lost := s.LostEntries()
	return last > 0 || len(snapshots) > 0 || lost, err
}
