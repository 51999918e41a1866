package filesync

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
)

// journalSlack is how many bytes a journal may grow beyond twice its compacted size.
const journalSlack = 64 << 10

// record is a line of the journal, in JSON.
type record struct {
	Owned   map[string]kind `json:"owned,omitempty"`   // additions to the owned names; kindAbsent removes a name
	Sources map[string]bool `json:"sources,omitempty"` // paths of the nodes that a template had; false removes a path
	Due     bool            `json:"due"`               // the command has not succeeded since the files changed
	Checked bool            `json:"checked,omitempty"` // the files have passed a check, so they hold no partial write
}

// journal is the state that survives a restart. It appends records, so the cost of a change does not depend on the number
// of files.
type journal struct {
	record // the sum of all records

	root      *os.Root
	name      string
	size      int // bytes of complete records in the file
	compacted int // size after the last compaction
}

// readJournal reads a journal, which need not exist. It ignores an incomplete last line, which a crash can leave.
func readJournal(root *os.Root, name string) (*journal, error) {
	j := &journal{record: record{Owned: map[string]kind{}, Sources: map[string]bool{}}, root: root, name: name}
	data, err := root.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	j.size = bytes.LastIndexByte(data, '\n') + 1
	for line := range bytes.Lines(data[:j.size]) {
		var r record
		err := json.Unmarshal(line, &r)
		for owned := range r.Owned {
			if !fs.ValidPath(owned) {
				err = fs.ErrInvalid
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%s is damaged (%w): delete it, and the files of nodes that no longer exist", name, err)
		}
		j.merge(r)
	}
	return j, nil
}

func (j *journal) merge(r record) {
	j.Due, j.Checked = r.Due, r.Checked
	for source, present := range r.Sources {
		j.Sources[source] = present
		if !present {
			delete(j.Sources, source)
		}
	}
	for name, k := range r.Owned {
		j.Owned[name] = k
		if k == kindAbsent {
			delete(j.Owned, name)
		}
	}
}

// add stores a record durably.
func (j *journal) add(r record) error {
	if len(r.Owned)+len(r.Sources) == 0 && r.Due == j.Due && r.Checked == j.Checked {
		return nil
	}
	if j.size == 0 || j.size > 2*j.compacted+journalSlack {
		if err := j.compact(); err != nil {
			return err
		}
	}
	size, err := j.writeAt(j.name, j.size, r)
	if err == nil {
		j.size = size
		j.merge(r)
	}
	return err
}

// compact replaces the file with a single record.
func (j *journal) compact() error {
	size, err := j.writeAt(j.name+".tmp", 0, j.record)
	if err != nil {
		return err
	}
	if err := j.root.Rename(j.name+".tmp", j.name); err != nil {
		return err
	}
	j.size, j.compacted = size, size
	return errors.Join(syncDirectory(j.root, path.Dir(j.name)), syncDirectory(j.root, "."))
}

// writeAt replaces the end of a file, from offset on, with a record. It returns the new size.
func (j *journal) writeAt(name string, offset int, r record) (size int, err error) {
	line, err := json.Marshal(r)
	if err != nil {
		return 0, err
	}
	f, err := j.root.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	if err = f.Truncate(int64(offset)); err == nil {
		size, err = f.WriteAt(append(line, '\n'), int64(offset))
	}
	return offset + size, errors.Join(err, f.Sync(), f.Close())
}
