package deletedkeys

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/base/varint"
	"github.com/grove-coordination/grove/sdk"
)

// A saved table begins with its length, as 8 big-endian bytes. Numbers are varints, and a text or a list follows its
// length.
//
//	table     list of roots
//	root      path; czxid; list of merged deletions; list of deletions
//	deletion  path; revision; 0 for the ACL of the deletion before, or 1 and a list of entries
//	entry     permissions; scheme; id

// Image is a table as it was at Capture.
type Image struct{ logs []log }

// Capture returns an image that can be saved while the table changes.
func (t *Table) Capture() *Image {
	image := new(Image)
	for _, l := range t.logs {
		image.logs = append(image.logs, log{root: l.root, merged: slices.Clone(l.merged), records: slices.Clone(l.records)})
	}
	return image
}

// Save writes the image. Equal tables give equal bytes.
func (i *Image) Save(w io.Writer) error {
	var e encoder
	e.number(int64(len(i.logs)))
	for _, l := range i.logs {
		e.text(string(l.root.Path))
		e.number(l.root.Czxid)
		e.number(int64(len(l.merged)))
		for _, d := range l.merged {
			e.deletion(d)
		}
		e.number(int64(len(l.records)))
		for _, r := range l.records {
			e.deletion(r.Deletion)
		}
	}
	_, err := w.Write(append(binary.BigEndian.AppendUint64(nil, uint64(len(e.bytes))), e.bytes...))
	return err
}

type encoder struct {
	bytes []byte
	acl   []sdk.ACL // of the last deletion
}

func (e *encoder) number(n int64) { e.bytes = binary.AppendUvarint(e.bytes, uint64(n)) }

func (e *encoder) text(s string) {
	e.number(int64(len(s)))
	e.bytes = append(e.bytes, s...)
}

func (e *encoder) deletion(d Deletion) {
	e.text(d.Path)
	e.number(d.Revision)
	if slices.Equal(d.ACL, e.acl) {
		e.number(0)
		return
	}
	e.acl = d.ACL
	e.number(1)
	e.number(int64(len(d.ACL)))
	for _, entry := range d.ACL {
		e.number(int64(uint32(entry.Perms)))
		e.text(entry.Scheme)
		e.text(entry.ID)
	}
}

// Load reads exactly what Save has written.
func Load(r io.Reader) (t Table, err error) {
	var length int64
	var saved []byte
	if err = binary.Read(r, binary.BigEndian, &length); err == nil {
		saved, err = io.ReadAll(io.LimitReader(r, length))
	}
	if err == nil {
		d := decoder{Reader: varint.NewReader(saved)}
		for range d.Count(1) {
			d.root(&t)
		}
		err = d.End()
	}
	if err != nil {
		return Table{}, fmt.Errorf("deleted keys: %w", err)
	}
	return t, nil
}

type decoder struct {
	varint.Reader
	acl []sdk.ACL // of the last deletion
}

func (d *decoder) text() string { return strings.Clone(d.Text()) }

func (d *decoder) root(into *Table) {
	root := Root{Path: sdk.KeyRoot(d.text()), Czxid: int64(d.Uvarint())}
	l := into.open(root)
	for range d.Count(1) {
		l.merged = append(l.merged, d.deletion())
	}
	for range d.Count(1) {
		l.add(d.deletion())
	}
}

func (d *decoder) deletion() Deletion {
	path, revision := d.text(), int64(d.Uvarint())
	if d.Uvarint() != 0 {
		d.acl = nil
		for range d.Count(1) {
			d.acl = append(d.acl, sdk.ACL{Perms: sdk.Perm(d.Uint32()), Identity: sdk.Identity{Scheme: d.text(), ID: d.text()}})
		}
	}
	return Deletion{Path: path, Revision: revision, ACL: d.acl}
}
