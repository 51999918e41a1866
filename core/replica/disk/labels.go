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

// labels guards the files cluster.id and node.id. People and earlier releases read them, so they have no checksum. The meta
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
