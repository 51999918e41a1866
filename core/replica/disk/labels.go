package disk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// nodeName is the file with the name of the node to which a data folder belongs. Package core writes it.
const nodeName = "node.id"

// labels guards the files cluster.id and node.id. People read them, so they have no checksum. The meta
// store has their content instead.
type labels struct {
	dir      string
	node     string // Config.Node
	meta     types.MetaStore
	repaired func(damage error)
}

// read returns the cluster that the marker names, or named before it was damaged; 0 if there is no marker. It refuses the
// log of another node.
func (l *labels) read() (cluster.ID, error) {
	node, err := l.meta.GetStable(keyNode)
	noted, notedErr := readNumber(l.meta, keyMarked)
	if err = errors.Join(err, notedErr); err != nil {
		return 0, err
	}
	if noted != 0 && len(node) > 0 && l.node != "" && string(node) != l.node {
		return 0, fmt.Errorf("the log in %s belongs to node %q, and this is node %q: correct node.id or data.dir", l.dir, node, l.node)
	}
	if noted == 0 {
		return readMarker(l.dir)
	}
	id, name := cluster.ID(noted), filepath.Join(l.dir, markerName)
	if text, _ := os.ReadFile(name); isOtherID(strings.TrimSpace(string(text)), id.String()) { // compare reports an error
		return 0, refusal(damagef("%s names the cluster %s, and the log belongs to cluster %v", name, bytes.TrimSpace(text), id))
	}
	return id, nil
}

// isOtherID reports whether a text is the id of another cluster, and not a damaged form of this one.
func isOtherID(text, id string) bool {
	if number, err := strconv.ParseUint(text, 16, 64); err != nil || number == 0 || len(text) != len(id) {
		return false
	}
	differ := 0
	for i := range len(id) {
		if text[i] != id[i] {
			differ++
		}
	}
	return differ > 4
}

// mark writes the marker of a cluster.
func (l *labels) mark(id cluster.ID) error {
	if err := WriteFile(filepath.Join(l.dir, markerName), fmt.Sprintln(id)); err != nil {
		return err
	}
	return l.note(id)
}

// note puts the labels into the meta store, unless they are there.
func (l *labels) note(id cluster.ID) error {
	var marked []byte
	if id != 0 {
		marked = numberValue(uint64(id))
	}
	for _, label := range [][2][]byte{{keyMarked, marked}, {keyNode, []byte(l.node)}} {
		have, err := l.meta.GetStable(label[0])
		if err == nil && len(label[1]) > 0 && !bytes.Equal(have, label[1]) {
			err = l.meta.SetStable(label[0], label[1])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// repair notes the labels that read has found, and writes the damaged files again.
func (l *labels) repair(marked cluster.ID) error {
	if err := l.note(marked); err != nil {
		return err
	}
	return l.rewrite()
}

// rewrite writes the damaged files again.
func (l *labels) rewrite() error {
	wrong, err := l.compare()
	for name, text := range wrong {
		if err = errors.Join(err, WriteFile(name, text+"\n")); err == nil {
			l.repaired(labelDamage(name, text))
		}
	}
	return err
}

// compare returns the files that differ from the meta store, with their right content.
func (l *labels) compare() (wrong map[string]string, err error) {
	id, err := readNumber(l.meta, keyMarked)
	node, nodeErr := l.meta.GetStable(keyNode)
	if err = errors.Join(err, nodeErr); err != nil {
		return nil, err
	}
	wrong, labels := make(map[string]string), map[string]string{nodeName: string(node)}
	if id != 0 {
		labels[markerName] = cluster.ID(id).String()
	}
	for name, want := range labels {
		text, err := os.ReadFile(filepath.Join(l.dir, name))
		if err != nil && !isLost(err) {
			return nil, err
		}
		if name == nodeName && errors.Is(err, os.ErrNotExist) {
			continue // package core writes it at the next start
		}
		if want != "" && strings.TrimSpace(string(text)) != want {
			wrong[filepath.Join(l.dir, name)] = want
		}
	}
	return wrong, nil
}

func labelDamage(name, want string) error {
	return damagef("%s is damaged or missing: it should say %q", name, want)
}

// HasLogOf reports whether the log in a data folder is known to belong to a node. Open then repairs the file node.id.
func HasLogOf(dir, node string) bool {
	found, err := readMeta(logDir(dir))
	return err == nil && string(found.Stable[string(keyNode)]) == node
}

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
